package drbd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var disks = []Disk{Diskless, Attaching, Failed, Negotiating, Inconsistent, Outdated, Unknown, Consistent, UpToDate}

// links has the values of "replication". Ahead and Behind are missing, because they need an unsafe setting.
var links = map[string]Link{
	"Off": Connecting, "Established": Established, "VerifyS": Established, "VerifyT": Established,
	"StartingSyncS": Source, "WFBitMapS": Source, "SyncSource": Source, "PausedSyncS": Source,
	"StartingSyncT": Target, "WFBitMapT": Target, "WFSyncUUID": Target, "SyncTarget": Target, "PausedSyncT": Target,
}

// ParseSide reads the output of "drbdsetup events2 --now RESOURCE". It leaves Ahead and Attachment to the caller.
func ParseSide(text string) (Side, error) {
	objects, err := parseObjects(text)
	if err != nil {
		return Side{}, err
	}
	resource, device := objects["resource"], objects["device"]
	if resource == nil || device == nil {
		return Side{}, errors.New("the DRBD resource is not up")
	}
	s := Side{
		Primary:   resource["role"] == "Primary",
		Suspended: resource["suspended"] != "no",
		Disk:      Disk(device["disk"]),
		PeerDisk:  Unknown,
	}
	if !s.Primary && resource["role"] != "Secondary" {
		return Side{}, fmt.Errorf("DRBD reports the unknown role %q", resource["role"])
	}
	if peer := objects["peer-device"]; peer != nil {
		link, known := links[peer["replication"]]
		if !known {
			return Side{}, fmt.Errorf("DRBD reports the unknown replication state %q", peer["replication"])
		}
		s.Link, s.PeerDisk = link, Disk(peer["peer-disk"])
	}
	connection := objects["connection"]
	if !s.Link.Connected() && (connection == nil || connection["connection"] == "StandAlone") {
		s.Link = StandAlone
	}
	// The lines are no snapshot. A connected peer whose role is not known may be primary.
	s.PeerPrimary = s.Link.Connected() && connection["role"] != "Secondary"
	for _, d := range []Disk{s.Disk, s.PeerDisk} {
		if !slices.Contains(disks, d) {
			return Side{}, fmt.Errorf("DRBD reports the unknown disk state %q", d)
		}
	}
	return s, nil
}

// parseObjects returns the fields of each kind of object.
func parseObjects(text string) (map[string]map[string]string, error) {
	objects := map[string]map[string]string{}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "exists" {
			continue
		}
		kind := words[1]
		if kind == "-" {
			return objects, nil
		}
		if objects[kind] != nil {
			return nil, fmt.Errorf("DRBD reports more than one %s; use a resource with one volume and one peer", kind)
		}
		objects[kind] = map[string]string{}
		for _, word := range words[2:] {
			key, value, _ := strings.Cut(word, ":")
			objects[kind][key] = value
		}
	}
	return nil, errors.New("the output of drbdsetup events2 is incomplete")
}

// ParseAhead reads Side.Ahead from the output of "drbdsetup get-gi MINOR": four UUIDs and seven flags.
// The second UUID is that of the bitmap. Its lowest bit only tells a role.
func ParseAhead(text string) (bool, error) {
	fields := strings.Split(strings.TrimSpace(text), ":")
	if len(fields) != 11 {
		return false, fmt.Errorf("drbdsetup get-gi printed %q, which is not the form of DRBD 8.4", text)
	}
	bitmap, err := strconv.ParseUint(fields[1], 16, 64)
	if err != nil {
		return false, fmt.Errorf("drbdsetup get-gi printed a bad UUID: %w", err)
	}
	return bitmap > 1, nil
}

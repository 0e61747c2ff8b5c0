package bus

import (
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby"
)

// sanitizeAbout returns a copy with short lists and short texts.
func sanitizeAbout(in machine.About) (out machine.About) {
	if w := in.What; w != nil {
		out.What = &standby.What{
			Kind: labelOrEmpty(w.Kind, idMax), Name: truncateText(w.Name), Addresses: sanitizeList(w.Addresses, truncateText), Data: sanitizeList(w.Data, truncateText),
			Disks: sanitizeList(w.Disks, func(d standby.Disk) standby.Disk {
				return standby.Disk{Device: truncateText(d.Device), Path: truncateText(d.Path)}
			}),
		}
	}
	if in.Fingerprints != nil && len(*in.Fingerprints) > 0 {
		out.Fingerprints = new(sanitizeFirst(standby.FingerprintsMax, *in.Fingerprints, func(f standby.Fingerprint) standby.Fingerprint {
			return standby.Fingerprint{Name: truncateText(f.Name), Sum: labelOrEmpty(f.Sum, labelMax)}
		}))
	}
	if out.Rehearses = in.Rehearses; in.Outside != nil {
		out.Outside = &standby.Outside{Epoch: in.Outside.Epoch, Ports: sanitizeList(in.Outside.Ports, func(p standby.Port) standby.Port {
			return standby.Port{Address: labelOrEmpty(p.Address, labelMax), Error: truncateText(p.Error)}
		})}
	}
	return out
}

func sanitizeList[L ~[]T, T any](in L, sanitize func(T) T) L {
	return sanitizeFirst(standby.ListMax, in, sanitize)
}

func sanitizeFirst[L ~[]T, T any](n int, in L, sanitize func(T) T) (out L) {
	for _, item := range in[:min(len(in), n)] {
		out = append(out, sanitize(item))
	}
	return out
}

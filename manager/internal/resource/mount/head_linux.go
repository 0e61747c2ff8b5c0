package mount

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/config"
)

// head is what a device tells about itself without a mount.
type head struct {
	bytes     [2048]byte // the superblock of XFS begins at 0, and that of ext4 at extAt
	size      uint64
	protected bool
}

const extAt = 1024

func readHead(file string) (h head, _ error) {
	device, err := os.Open(file)
	if err != nil {
		return h, err
	}
	defer func() { _ = device.Close() }()
	if _, err := io.ReadFull(device, h.bytes[:]); err != nil {
		return h, err
	}
	end, err := device.Seek(0, io.SeekEnd)
	readOnly, _ := unix.IoctlGetUint32(int(device.Fd()), unix.BLKROGET)
	h.size, h.protected = uint64(end), readOnly != 0
	return h, err
}

func (h *head) ext(offset int) uint64 {
	return uint64(binary.LittleEndian.Uint32(h.bytes[extAt+offset:]))
}

// Offsets in the superblock of ext4.
const (
	extBlocks     = 0x04
	extBlockShift = 0x18
	extMagic      = 0x38
	extFeatures   = 0x60 // s_feature_incompat
	extBlocksHigh = 0x150
)

func (h *head) hasMMP() bool { return h.ext(extFeatures)&0x100 != 0 }

// needs returns the size of an ext or XFS file system, or 0. blkid may fail to name the type on a device that is too small.
func (h *head) needs(kind string) uint64 {
	switch {
	case (kind == "" || kind == "xfs") && string(h.bytes[:4]) == "XFSB":
		return uint64(binary.BigEndian.Uint32(h.bytes[4:])) * binary.BigEndian.Uint64(h.bytes[8:])
	case (kind == "" || strings.HasPrefix(kind, "ext")) && uint16(h.ext(extMagic)) == 0xef53:
		blocks := h.ext(extBlocks)
		if has64Bits := h.ext(extFeatures)&0x80 != 0; has64Bits {
			blocks |= h.ext(extBlocksHigh) << 32
		}
		return blocks << (10 + h.ext(extBlockShift))
	}
	return 0
}

// refuse returns why the kernel would not mount the device.
func (h *head) refuse(m config.Mount, kind string) error {
	if needs := h.needs(kind); needs > h.size {
		return fmt.Errorf("the device %s has %d KiB here, but its file system has %d KiB. If the disk has grown, rescan it on this machine", m.Device, h.size>>10, needs>>10)
	}
	if h.protected && !slices.Contains(strings.Split(m.Options, ","), "ro") {
		return unseenError{fmt.Errorf("the device %s is write-protected. Let this machine write to the disk", m.Device)}
	}
	return nil
}

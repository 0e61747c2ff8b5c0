package migrate

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/regent/regent/bus/cred"
)

// tests/upgrade converts the files of real voters. These tests have the cases that such voters rarely write.

var store = Store{Cluster: "c", From: cred.Identity{Cluster: "OLD", System: "OLDSYS"}, To: cred.Identity{Cluster: "NEW", System: "NEWSYS"}}

func TestAccountOfStream(t *testing.T) {
	for stream, want := range map[string]string{
		"KV_regent_c":          "NEW",
		"regent_c_events":      "NEW",
		"regent_c_app_web":     store.To.AppAccount("web"),
		"KV_regent_c_app_web":  store.To.AppAccount("web"),
		"OBJ_regent_c_app_web": store.To.AppAccount("web"),
		"regent_c_app_a=40b":   store.To.AppAccount("a@b"),
		"regent_c_app_":        store.To.AppAccount(Imported),
		"regent_other_app_web": store.To.AppAccount(Imported),
		"ORDERS":               store.To.AppAccount(Imported),
	} {
		if got := store.accountOf(stream); got != want {
			t.Errorf("%s goes to %s, want %s", stream, got, want)
		}
	}
}

// record returns a record of the block 1.blk with one normal raft entry.
func record(seq uint64, entry []byte) []byte {
	body := le.AppendUint16(bytes.Repeat([]byte{7}, appendHead-2), 1)
	body = slices.Concat(le.AppendUint32(body, uint32(1+len(entry))), []byte{entryNormal}, entry, []byte{3})
	seqAndTime := le.AppendUint64(le.AppendUint64(nil, seq), 99)
	size := le.AppendUint32(nil, uint32(recordHead+len(body)+sumSize))
	return slices.Concat(size, seqAndTime, []byte{0, 0}, body, checksum("_meta_-1", seqAndTime, body))
}

func TestBlockKeepsWhatItCannotTrust(t *testing.T) {
	const creation = "\x00" + `{"client":{"acc":"OLD"},"stream":{"name":"KV_regent_c"}}`
	before, after := record(1, []byte(creation)), record(1, []byte(strings.Replace(creation, "OLD", "NEW", 1)))
	damaged, erased := slices.Clone(before), record(2|1<<63, []byte(creation))
	damaged[recordHead]++
	cut := before[:len(before)-1]

	block, want := slices.Concat(before, damaged, erased, before, cut), slices.Concat(after, damaged, erased, after, cut)
	for range 2 { // after a crash, a block is converted again
		var err error
		if block, err = store.convertBlock("1.blk", block); err != nil || !bytes.Equal(block, want) {
			t.Fatalf("got %q, %v\nwant %q", block, err, want)
		}
	}
}

func TestCompressedConsumer(t *testing.T) {
	const consumer = `{"client":{"acc":"OLD"},"name":"reader","stream":"regent_c_app_web"}`
	entry := bytes.NewBuffer([]byte{opCompressedConsumer})
	w := s2.NewWriter(entry)
	if _, err := io.WriteString(w, consumer); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	converted, err := store.convertOperation(entry.Bytes())
	if err != nil || converted[0] != opCompressedConsumer {
		t.Fatalf("got %q, %v", converted, err)
	}
	got, err := io.ReadAll(s2.NewReader(bytes.NewReader(converted[1:])))
	if want := strings.Replace(consumer, "OLD", store.To.AppAccount("web"), 1); err != nil || string(got) != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
}

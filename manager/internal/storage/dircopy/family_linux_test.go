package dircopy

import (
	"encoding/binary"
	"os"
	"testing"

	"github.com/regent/regent/policy/appdata"
)

func TestADatabaseIsSetAsideAsAWhole(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p pg/base/1 pg/empty; echo 1 | tee pg/PG_VERSION pg/base/1/PG_VERSION pg/base/1/table pg/conf upload a.db-wal same.db-wal
		printf 'SQLite format 3' | tee a.db same.db; truncate -s 512 a.db same.db
		mkdir "$B/b"; cp -a . "$T"; cd "$T"; echo 2 | tee pg/base/1/table a.db-wal`)
	p.request.Targets[0].Unique = true
	p.copy()
	p.expect(p.target, p.describe(p.source))
	p.sh(`echo later | tee -a "$T/pg/conf" "$T/a.db"; cd "$B"/b/.regent-stamp-aside.*/*.set-aside-*; cmp a.db "$S/a.db"; rm a.db; rmdir pg/empty`)
	p.expectAside("a.db-wal=2", "pg/PG_VERSION=1", "pg/base/1/PG_VERSION=1", "pg/base/1/table=2", "pg/conf=1")
}

// The numbers are from files of LMDB 0.9 and bbolt 1.5.
func TestLMDBAndBboltAreDatabases(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind, file, lock string
		magic            uint32
		size             int
	}{
		{"LMDB", "data.mdb", "lock.mdb", 0xBEEFC0DE, 12289},
		{"LMDB", "index", "index-lock", 0xBEEFC0DE, 12288},
		{"bbolt", "state", "", 0xED0CDAED, 16384},
	} {
		p := newPair(t)
		content := make([]byte, tt.size)
		binary.NativeEndian.PutUint32(content[16:], tt.magic)
		p.must(os.WriteFile(p.source+"/"+tt.file, content, 0o644))
		want := Database{tt.kind, p.source + "/" + tt.file}
		if got, err := FindDatabase(t.Context(), p.source, appdata.Except{}); got != want {
			t.Errorf("got %v and %v, want %v", got, err, want)
		}
		if tt.lock == "" {
			continue
		}
		p.sh(`echo 1 | tee other ` + tt.lock + `; mkdir "$B/b"; cp -a . "$T"; printf x | dd of="$T/` + tt.file + `" conv=notrunc`)
		p.request.Targets[0].Unique = true
		if got := p.copy().Database.Kind; got != tt.kind {
			t.Errorf("the copy has %q, want %s", got, tt.kind)
		}
		p.sh(`rm "$B"/b/.regent-stamp-aside.*/*.set-aside-*/` + tt.file)
		p.expectAside(tt.lock + "=1")
	}
}

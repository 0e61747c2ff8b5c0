package dircopy

import "testing"

func TestADatabaseIsSetAsideAsAWhole(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p pg/base/1 pg/empty; echo 1 | tee pg/PG_VERSION pg/base/1/PG_VERSION pg/base/1/table pg/conf upload a.db-wal same.db-wal
		printf 'SQLite format 3' | tee a.db same.db; truncate -s 512 a.db same.db
		mkdir "$B/b"; cp -a . "$T"; cd "$T"; echo 2 | tee pg/base/1/table a.db-wal`)
	p.request.Targets[0].Unique = true
	p.copy()
	p.expect(p.target, p.describe(p.source))
	p.sh(`echo later | tee -a "$T/pg/conf" "$T/a.db"; cd "$B"/b/*.set-aside-*; cmp a.db "$S/a.db"; rm a.db; rmdir pg/empty`)
	p.expectAside("a.db-wal=2", "pg/PG_VERSION=1", "pg/base/1/PG_VERSION=1", "pg/base/1/table=2", "pg/conf=1")
}

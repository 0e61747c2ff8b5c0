package appdata

// Which files belong to a database, and how do they get into the copies although a pattern of copy_except matches them?

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Presumed is the kind of a database whose format regent does not know. Its file is busy, and rewritten in place.
const Presumed = "presumed"

// Layout describes a database that consists of several files. Its patterns are relative to the database's directory.
type Layout struct {
	Kind string

	signs    Except   // a directory with such a name has this database
	needs    Except   // a copy without these is damaged
	needless Except   // exceptions from that
	fleeting []string // names that it needs, and that may appear at any moment
}

// layouts name no ordinary log, lock or socket, so that users can leave those out.
var layouts = func() []*Layout {
	digits := func(n int) string { return strings.Repeat("[0-9]", n) }
	layout := func(kind, signs, needs, needless string, fleeting ...string) *Layout {
		return &Layout{kind, mustParse(signs), mustParse(needs), mustParse(needless), fleeting}
	}
	return []*Layout{
		layout("PostgreSQL", "PG_VERSION",
			trees("base global pg_wal pg_xlog pg_xact pg_clog pg_commit_ts pg_logical pg_multixact pg_replslot pg_tblspc pg_twophase")+
				" /PG_VERSION /backup_label /postgresql.auto.conf /pg_dynshmem /pg_notify /pg_serial /pg_snapshots /pg_stat /pg_subtrans",
			"pgsql_tmp* **/pgsql_tmp/** pg_internal.init"),
		layout("PostgreSQL", "PG_[0-9]*_"+digits(9), trees("PG_[0-9]*_"+digits(9)), "pgsql_tmp* **/pgsql_tmp/** pg_internal.init"), // a tablespace
		layout("MariaDB", "ibdata1 aria_log_control mysql.ibd",
			trees("#innodb_redo")+" /ibdata[0-9]* /ib_logfile* /undo[0-9_]* /#ib_*.dblwr /aria_log_control /aria_log.[0-9]* /ddl_recovery*.log /ddl_log.log /tc.log"+
				" *.ibd *.frm *.MYD *.MYI *.MAD *.MAI *.CSV *.CSM *.ARZ *.TRG *.TRN *.par *.sdi db.opt",
			"", "ddl_recovery.log", "tc.log"),
		layout("MariaDB", "*bin."+digits(6)+" binlog."+digits(6), "*bin."+digits(6)+" binlog."+digits(6)+" *bin.index binlog.index", ""),
		layout("LevelDB or RocksDB", "MANIFEST-"+digits(6)+"*",
			"/CURRENT /MANIFEST-* /OPTIONS-* /"+digits(6)+".log /"+digits(7)+".log /[0-9]*.ldb /[0-9]*.sst /[0-9]*.blob /[0-9]*.vlog", ""),
		layout("Kafka", digits(20)+".log", digits(20)+".* /leader-epoch-checkpoint /partition.metadata", ""),
		layout("Redis", "*.rdb *.aof", "*.rdb *.aof *.aof.manifest", "temp-*"),
		layout("MongoDB", "WiredTiger.wt", trees("journal")+" *.wt /WiredTiger /WiredTiger.turtle /storage.bson", ""),
		layout("Mnesia", "schema.DAT", "/*.DAT /*.DCD /*.DCL /LATEST.LOG /PREVIOUS.LOG /DECISION_TAB.LOG", ""),
		layout("Prometheus", "chunks_head", trees("wal wbl chunks_head")+" /*/meta.json /*/index /*/tombstones /*/chunks /*/chunks/*", ""),
		layout("etcd", "????????????????-????????????????.wal", "/*.wal", ""),
		layout("Lucene", "segments_[0-9a-z] _*.si", "/segments_* /_*.*", ""),
		layout("Elasticsearch", "translog.ckp", "/translog*", ""),
		layout("Berkeley DB", "log."+digits(10), "/log."+digits(10), ""),
	}
}()

// trees returns patterns for some directories, and for all below them.
func trees(names string) (patterns string) {
	for name := range strings.FieldsSeq(names) {
		patterns += " /" + name + " /" + name + "/**"
	}
	return patterns
}

func mustParse(patterns string) Except {
	e, err := ParseExcept(strings.Fields(patterns))
	if err != nil {
		panic(err)
	}
	return e
}

// Nest is a database of several files in one directory of the data.
type Nest struct {
	*Layout
	prefix string // its directory with a slash; empty at the top
}

// NestsIn returns the databases that the names in a directory give away. The prefix is its path with a slash, and empty at the top.
func NestsIn(prefix string, names []string) (nests []Nest) {
	for _, l := range layouts {
		if slices.ContainsFunc(names, func(name string) bool { return l.signs.matches(name, false) }) {
			nests = append(nests, Nest{l, prefix})
		}
	}
	return nests
}

// Needs judges a path of the data that is in the nest's directory, or below it.
func (n Nest) Needs(file string, isDir bool) bool {
	inside := file[len(n.prefix):]
	return n.needs.matches(inside, isDir) && !n.needless.matches(inside, isDir)
}

// Fleeting returns paths that the database needs, although they may be missing now.
func (n Nest) Fleeting() (files []string) {
	for _, name := range n.fleeting {
		files = append(files, n.prefix+name)
	}
	return files
}

// Match is a file of a database that a pattern matches.
type Match struct {
	Dir, File string // the directory of the data, and the path in it
	Pattern   string // it may match a directory above the file
	Kind      string
	Nest      Nest // zero: the file is a database by itself
	IsMissing bool // see Nest.Fleeting
}

// Refusal has the cause, and after a full stop the way out.
func (m Match) Refusal() string {
	what := fmt.Sprintf("a file of a database (%s)", m.Kind)
	if m.Kind == Presumed {
		what = "which is rewritten in place, as the file of a database is"
	}
	return fmt.Sprintf("the pattern %q of copy_except matches %s, %s. Remove the pattern, or let it match only logs and caches",
		m.Pattern, path.Join(m.Dir, m.File), what)
}

// sparingMax limits the added patterns, because each copy sends them, and tries them on each file.
const sparingMax = 500

// Sparing adds patterns that take the matched databases back in. So both ends of a copy agree on them, whatever their version.
// If that takes too many patterns, the result leaves nothing out.
func (e Except) Sparing(matches []Match) Except {
	var parents, files []string
	for _, m := range matches {
		isLeftOut := false
		for i := range len(m.File) {
			if m.File[i] != '/' {
				continue
			}
			if isLeftOut = isLeftOut || e.matches(m.File[:i], true); isLeftOut {
				parents = append(parents, m.File[:i])
			}
		}
		files = append(files, m.patterns()...)
	}
	if len(files) == 0 {
		return e
	}
	slices.Sort(parents) // each one comes before those below it
	slices.Sort(files)
	var added []string
	for _, dir := range slices.Compact(parents) { // the rest of such a directory stays out
		added = append(added, "!/"+literal(dir)+"/", "/"+literal(dir)+"/*")
	}
	for _, pattern := range slices.Compact(files) {
		added = append(added, "!"+pattern)
	}
	if len(added) > sparingMax {
		return Except{}
	}
	sparing, _ := ParseExcept(append(e.Texts(), added...)) // after an error, it leaves nothing out either
	return sparing
}

// patterns match all files of the database, also those that it will make later.
func (m Match) patterns() []string {
	if m.Nest.Layout == nil {
		file := "/" + literal(m.File)
		return []string{file, file + "-wal", file + "-journal"}
	}
	all := m.Nest.needs.Texts()
	for i, pattern := range all {
		if inside, isAnchored := strings.CutPrefix(pattern, "/"); isAnchored {
			all[i] = "/" + literal(m.Nest.prefix) + inside
		}
	}
	return all
}

// literal returns a pattern for a path. It has a wildcard for what no pattern can have.
func literal(file string) string {
	var pattern strings.Builder
	for _, r := range file {
		switch {
		case r == utf8.RuneError || !unicode.IsPrint(r):
			pattern.WriteByte('?')
		case strings.ContainsRune(`*?[\{ `, r):
			pattern.WriteString(`\` + string(r))
		default:
			pattern.WriteRune(r)
		}
	}
	return pattern.String()
}

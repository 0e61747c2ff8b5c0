package appdata

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

func TestOnlyAFreshPackageIsNoRival(t *testing.T) {
	sum := uint32(0)
	part := func(bytes int64) Part {
		sum++
		return Part{Bytes: bytes, Sum: sum}
	}
	service := func(bytes int64) Content { return Content{Service: part(bytes)} }
	settings := func(bytes int64) Content { return Content{Settings: part(bytes)} }
	state := func(bytes int64) Content { return Content{Own: part(bytes), HasState: true} }
	program := func(bytes int64) Content { return Content{Own: part(bytes)} }
	oneTable, live := service(39_008_192), service(50_000_000)
	oneTable.Service.Pages = 1
	live.Changed = live.Changed.Add(48 * time.Hour)
	same := state(8192)
	huge := same
	huge.More = true
	for name, c := range map[string]struct {
		on   []Content // a, b and c
		want string    // the rivals of a
	}{
		"Redis is fresh everywhere":    {[]Content{{}, {}, {}}, "[]"},
		"Redis has served on a":        {[]Content{service(60_000), {}, {}}, "[]"},
		"Redis has one key on b":       {[]Content{{}, service(106), {}}, "[n@b]"},
		"Redis has served on both":     {[]Content{service(60_000), service(5000), {}}, "[n@b]"},
		"fresh PostgreSQL":             {[]Content{service(39_000_000), service(39_000_040), service(39_000_900)}, "[]"},
		"a little in use on a":         {[]Content{service(39_100_000), service(39_008_000), service(39_016_000)}, "[]"},
		"one more page on b":           {[]Content{service(64_020_480), service(64_024_576), service(64_020_480)}, "[n@b]"},
		"PostgreSQL has served on b":   {[]Content{service(39_000_000), service(46_500_000), service(39_000_000)}, "[n@b]"},
		"a new first machine":          {[]Content{service(39_000_000), service(90_000_000), service(90_000_000)}, "[n@b n@c]"},
		"an old, larger database":      {[]Content{service(90_000_000), service(50_000_000), service(39_000_000)}, "[n@b]"},
		"one table on b":               {[]Content{service(39_000_000), oneTable, service(39_000_000)}, "[n@b]"},
		"a small site in MariaDB on b": {[]Content{service(117e6), service(119e6), service(117e6)}, "[n@b]"},
		"two old copies":               {[]Content{service(10e9), service(10.15e9), service(10e9)}, "[n@b n@c]"},
		"one fresh standby":            {[]Content{service(90_000_000), service(39_000_000)}, "[]"},
		"one standby that is in use":   {[]Content{service(90_000_000), live}, "[n@b]"},
		"Prometheus has idled":         {[]Content{service(5e9), service(300_000), service(200_000)}, "[]"},
		"settings edited on a":         {[]Content{settings(900), settings(30_000), settings(30_004)}, "[]"},
		"settings edited on b":         {[]Content{{}, settings(900), {}}, "[n@b]"},
		"own files of the same size":   {[]Content{state(8192), state(8192), {}}, "[n@b]"},
		"fewer own files":              {[]Content{state(1e9), state(5), {}}, "[n@b]"},
		"the same files":               {[]Content{same, same, same}, "[]"},
		"too many files to tell":       {[]Content{huge, huge, {}}, "[n@b]"},
		"only the program on b and c":  {[]Content{state(9000), program(800), program(800)}, "[]"},
		"another site on b":            {[]Content{program(700), program(800), {}}, "[n@b]"},
	} {
		var all []Offered
		for i, content := range c.on {
			content.Known = true
			all = append(all, Offered{node.Name("n@" + string(rune('a'+i))), content})
		}
		if got := fmt.Sprint(Rivals(all[0], all)); got != c.want {
			t.Errorf("%s: the rivals are %s, want %s", name, got, c.want)
		}
	}
}

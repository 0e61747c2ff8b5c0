//go:build linux

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

// TestUpgradeUnderRecipes follows a recipe of the oldest of rig.Mates, and then upgrades by the changelog, while a client writes.
func TestUpgradeUnderRecipes(t *testing.T) {
	rig.Slow(t)
	if !*enabled {
		t.Skip("SKIPPED: needs root and the packages: make installation")
	}
	t.Parallel()
	source := rig.Source(t, rig.Mates[0].Commit)
	deb := releasedDeb(t, source)
	page, err := os.ReadFile(filepath.Join(source, "docs/recipes.md"))
	rig.Check(t, err)
	printed := parseRecipes(t, strings.Split(string(page), "\n## ")[1:])

	for _, name := range []string{"PostgreSQL", "Compose with SQLite"} {
		t.Run(name, func(t *testing.T) {
			row := recipeRows[name]
			row.recovery = nil
			r := &recipeTrial{cluster: bootCluster(t, row.program), recipeRow: row, printedRecipe: printed[name]}
			r.followWithRelease(t, deb)
			r.upgradeOneByOne(t)
			r.losePower(t)
		})
	}
}

func (r *recipeTrial) followWithRelease(t *testing.T, deb string) {
	for _, m := range r.all {
		m.run(t, "cat >old.deb", deb)
	}
	r.deb = "old.deb"
	r.beginWithoutRegent(t)
	r.enter(t, r.first)
	r.edit(t, guide.Example{Config: r.config}.AddTo(benchHead))
	t.Log(r.a.patiently(t, "regent apply cluster.yaml --yes"))
	r.enter(t, r.later)
	r.servesOn(t, r.a)
	forbidTwo(t, r.cluster.program, r.instances)
	r.records = startRecords(t, r.hub, r.write)
	r.awaitCopiesAfter(t, time.Now())
	r.hasAllRecords(t, "the first start")
}

// upgradeOneByOne begins with the machines that run no app.
func (r *recipeTrial) upgradeOneByOne(t *testing.T) {
	r.a.despite(t, electing, "sudo regent backup before.json")
	for _, m := range []*machine{r.c, r.b, r.a} {
		t.Log(m.asRoot(t, "tar xf regent_*.tar.gz; regent/regent config check "+configFile))
		t.Log(m.despite(t, electing, "sudo regent drain regent@"+m.name+" --reason upgrade"))
		r.hasAllRecords(t, "the drain of "+m.name)
		m.upgrade(t)
		r.hasAllRecords(t, "the upgrade of "+m.name)
	}
	r.servesOn(t, r.a)
	r.removeSetAside(t, r.b, r.c) // what they had before their first copy
	plan := r.a.asRoot(t, "regent apply cluster.yaml --dry-run")
	equal(t, "the dry run", rig.WithoutSlowNotices(plan), "This is a dry run: nothing was changed.") // no step and no note
	r.hasAllRecords(t, "the upgrade")
	equal(t, "events", r.events(t, "data_lost"), "")
}

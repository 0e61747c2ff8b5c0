//go:build linux && screens

package external

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// browser is one headless Chromium with one tab, driven by tests/internal/tools/browser. Its methods fail the test.
type browser struct {
	t       *testing.T
	steps   *json.Encoder
	answers *json.Decoder
}

// failureShots keeps a screenshot of each failed test.
const failureShots = "../../bin/screenshots"

func newBrowser(t *testing.T, flags ...string) *browser {
	t.Helper()
	var console strings.Builder
	driver := exec.Command(rig.Tool(t, "browser"), append(flags, "-patience", wait.Patience.String())...)
	driver.Stderr = &console
	in, errIn := driver.StdinPipe()
	out, errOut := driver.StdoutPipe()
	rig.Check(t, errIn, errOut, driver.Start())
	b := &browser{t, json.NewEncoder(in), json.NewDecoder(out)}
	t.Cleanup(func() {
		if t.Failed() {
			path := filepath.Join(failureShots, t.Name()+".png")
			b.screenshot(path)
			t.Logf("a screenshot is in %s", path)
		}
		_ = in.Close()
		if err := driver.Wait(); err != nil || scriptError.MatchString(console.String()) {
			t.Errorf("the browser (%v) says:\n%s", driver.ProcessState, &console)
		}
	})
	return b
}

var scriptError = regexp.MustCompile(`Content Security Policy|Uncaught|TypeError|ReferenceError`)

// try carries out one step of the driver.
func try[T any](b *browser, step ...string) (T, error) {
	var answer struct {
		Result T
		Error  string
	}
	err := errors.Join(b.steps.Encode(step), b.answers.Decode(&answer))
	if answer.Error != "" {
		err = errors.New(answer.Error)
	}
	return answer.Result, err
}

// eval returns the value of a script.
func eval[T any](b *browser, script string) T {
	b.t.Helper()
	result, err := try[T](b, "eval", script)
	rig.Check(b.t, err)
	return result
}

func (b *browser) do(step ...string) {
	b.t.Helper()
	_, err := try[any](b, step...)
	rig.Check(b.t, err)
}

func (b *browser) open(url string) { b.t.Helper(); b.do("open", url) }

func (b *browser) location() string { b.t.Helper(); return eval[string](b, `location.href`) }

// text returns the visible text of the elements that a selector finds, as one line.
func (b *browser) text(selector string) string {
	script := fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.innerText).join(" ")`, selector)
	text, _ := try[string](b, "eval", script) // fails while the next page loads
	return strings.Join(strings.Fields(text), " ")
}

// sees waits until the text of an element matches. It never reloads the page.
func (b *browser) sees(selector, pattern string) {
	b.t.Helper()
	var seen []string
	wait.Seeing(b.t, fmt.Sprintf("%s shows %q", selector, pattern), func() (string, bool) {
		text := b.text(selector)
		seen = slices.Compact(append(seen, text))
		return strings.Join(seen, "\n"), regexp.MustCompile(pattern).MatchString(text)
	})
}

// pathTo finds the link or button with this text inside an element.
func pathTo(id, text string) string {
	return fmt.Sprintf(`//*[@id=%q]//*[self::a or self::button][normalize-space()=%q]`, id, text)
}

// press is like click, but needs no mouse. It can't miss while live updates move the element.
func (b *browser) press(id, text string) {
	b.t.Helper()
	b.leaves("eval", fmt.Sprintf(`document.evaluate(%q, document).iterateNext().click(), true`, pathTo(id, text)))
}

// click clicks the link or button with this text inside an element, and waits for the next page.
func (b *browser) click(id, text string) {
	b.t.Helper()
	const middle = `(e => {
		e.scrollIntoView({block: "center"});
		const box = e.getClientRects()[0]; // a link may have several lines
		return [box.x + box.width / 2, box.y + box.height / 2];
	})(document.evaluate(%q, document).iterateNext())`
	at := eval[[]float64](b, fmt.Sprintf(middle, pathTo(id, text))) // in one step, because a live update may replace the element
	b.leaves("click", fmt.Sprint(at[0]), fmt.Sprint(at[1]))
}

// leaves does something that loads another page.
func (b *browser) leaves(step ...string) {
	b.t.Helper()
	eval[bool](b, `window.old = true`)
	b.do(step...)
	wait.For(b.t, "the next page loads", func() bool {
		loaded, _ := try[bool](b, "eval", `!window.old && document.readyState === "complete"`)
		return loaded
	})
}

// tabTo presses Tab until the focus is on an element with this text or label, and then presses Enter.
func (b *browser) tabTo(text string) {
	b.t.Helper()
	for range 60 {
		b.do("type", "\t")
		if eval[string](b, `document.activeElement.ariaLabel ?? document.activeElement.innerText`) == text {
			b.leaves("type", "\n")
			return
		}
	}
	b.t.Fatalf("the Tab key does not reach %q", text)
}

func (b *browser) screenshot(path string) {
	png, err := try[[]byte](b, "screenshot")
	if err == nil {
		_ = os.MkdirAll(filepath.Dir(path), 0o755)
		err = os.WriteFile(path, png, 0o644)
	}
	if err != nil {
		b.t.Errorf("screenshot: %v", err)
	}
}

// picture makes a picture for the documentation. Without -rewrite it only checks that the documentation has one.
func (b *browser) picture(name string, height int64) {
	b.t.Helper()
	path := "../../docs/pictures/" + name + ".png"
	if *rewrite {
		width := eval[int64](b, `innerWidth`)
		b.do("resize", fmt.Sprint(width), fmt.Sprint(height))
		// The page lets the browser skip rows outside its window. During a screenshot, it may also skip rows inside.
		eval[bool](b, `(sheet => {
			sheet.replaceSync("tr { content-visibility: visible !important }");
			document.adoptedStyleSheets = [sheet];
			return true;
		})(new CSSStyleSheet())`)
		b.screenshot(path)
	} else if _, err := os.Stat(path); err != nil {
		b.t.Errorf("%v. Run: make pictures", err)
	}
}

// axe is the source of the accessibility checker. npm downloads it once.
var axe = sync.OnceValues(func() ([]byte, error) {
	const dir, version = "../../bin/npm", "4.14.1"
	if out, err := exec.Command("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", dir, "axe-core@"+version).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("npm install: %w\n%s", err, out)
	}
	return os.ReadFile(dir + "/node_modules/axe-core/axe.min.js")
})

// isAccessible checks the page in both colour schemes, and that it does not scroll sideways.
func (b *browser) isAccessible() {
	b.t.Helper()
	source, err := axe()
	if err != nil {
		b.t.Fatal(err)
	}
	eval[bool](b, string(source)+";true")
	for _, scheme := range []string{"dark", "light"} {
		b.do("scheme", scheme)
		const check = `axe.run({preload: false}).then(r => r.violations.map(v => v.id + ": " + v.nodes.map(n => n.html + n.failureSummary).slice(0, 2)))`
		if found := eval[[]string](b, check); len(found) > 0 {
			text, _ := json.MarshalIndent(found, "", " ")
			b.t.Errorf("%s, %s: %s", b.location(), scheme, text)
		}
	}
	if eval[bool](b, `document.documentElement.scrollWidth > innerWidth`) {
		b.t.Errorf("%s is wider than the window", b.location())
	}
}

//go:build linux && screens

package external

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/regent/regent/tests/internal/rig"
)

// browser is one headless Chromium with one tab. Its methods fail the test.
type browser struct {
	t   *testing.T
	ctx context.Context
}

// failureShots keeps a screenshot of each failed test.
const failureShots = "../../bin/screenshots"

func newBrowser(t *testing.T, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.WindowSize(1280, 900), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, stop := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(ctx)
	t.Cleanup(closeTab)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("can't start Chromium (Debian's package chromium): %v", err)
	}
	b := &browser{t, ctx}
	t.Cleanup(func() {
		if t.Failed() {
			path := filepath.Join(failureShots, t.Name()+".png")
			b.screenshot(path)
			t.Logf("a screenshot is in %s", path)
		}
	})
	go func() {
		for message, err := range chromedp.Console(ctx) {
			if text := fmt.Sprintf("%+v", message); err == nil && scriptError.MatchString(text) {
				t.Errorf("the browser's console says: %s", text)
			}
		}
	}()
	return b
}

var scriptError = regexp.MustCompile(`Content Security Policy|Uncaught|TypeError|ReferenceError`)

func try[T any](b *browser, a chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, rig.Patience)
	defer cancel()
	return chromedp.Run(ctx, a)
}

func get[T any](b *browser, a chromedp.Action[T]) T {
	b.t.Helper()
	result, err := try(b, a)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	get(b, chromedp.Steps(steps...))
}

func (b *browser) open(url string) { b.t.Helper(); b.do(chromedp.Navigate(url)) }

// text returns the visible text of the elements that a selector finds, as one line.
func (b *browser) text(selector string) string {
	script := fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.innerText).join(" ")`, selector)
	text, _ := try(b, chromedp.Evaluate[string](script)) // fails while the next page loads
	return strings.Join(strings.Fields(text), " ")
}

// sees waits until the text of an element matches. It never reloads the page.
func (b *browser) sees(selector, pattern string) {
	b.t.Helper()
	var seen []string
	for deadline := time.Now().Add(rig.Patience); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		text := b.text(selector)
		if regexp.MustCompile(pattern).MatchString(text) {
			return
		}
		seen = slices.Compact(append(seen, text))
	}
	b.t.Fatalf("%s does not show %q. It has shown:\n%s", selector, pattern, strings.Join(seen, "\n"))
}

// click clicks the link or button with this text inside an element, and waits for the next page.
func (b *browser) click(id, text string) {
	b.t.Helper()
	path := fmt.Sprintf(`//*[@id=%q]//*[self::a or self::button][normalize-space()=%q]`, id, text)
	const middle = `(e => {
		e.scrollIntoView({block: "center"});
		const box = e.getBoundingClientRect();
		return [box.x + box.width / 2, box.y + box.height / 2];
	})(document.evaluate(%q, document).iterateNext())`
	at := get(b, chromedp.Evaluate[[]float64](fmt.Sprintf(middle, path))) // in one step, because a live update may replace the element
	b.leaves(chromedp.MouseClickXY(at[0], at[1]))
}

// leaves does something that loads another page.
func (b *browser) leaves(step chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	get(b, chromedp.Evaluate[bool](`window.old = true`))
	b.do(step)
	rig.Await(b.t, "the next page loads", func() bool {
		loaded, _ := try(b, chromedp.Evaluate[bool](`!window.old && document.readyState === "complete"`))
		return loaded
	})
}

// tabTo presses Tab until the focus is on an element with this text or label, and then presses Enter.
func (b *browser) tabTo(text string) {
	b.t.Helper()
	for range 60 {
		b.do(chromedp.KeyEvent(kb.Tab))
		if get(b, chromedp.Evaluate[string](`document.activeElement.ariaLabel ?? document.activeElement.innerText`)) == text {
			b.leaves(chromedp.KeyEvent(kb.Enter))
			return
		}
	}
	b.t.Fatalf("the Tab key does not reach %q", text)
}

func (b *browser) setScheme(scheme string) {
	b.t.Helper()
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) screenshot(path string) {
	png, err := try(b, chromedp.FullScreenshot(100))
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
		width := get(b, chromedp.Evaluate[int64](`innerWidth`))
		b.do(chromedp.EmulateViewport(width, height))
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
	get(b, chromedp.Evaluate[bool](string(source)+";true"))
	for _, scheme := range []string{"dark", "light"} {
		b.setScheme(scheme)
		const check = `axe.run({preload: false}).then(r => r.violations.map(v => v.id + ": " + v.nodes.map(n => n.html + n.failureSummary).slice(0, 2)))`
		if found := get(b, chromedp.Evaluate[[]string](check, chromedp.EvalAwaitPromise)); len(found) > 0 {
			text, _ := json.MarshalIndent(found, "", " ")
			b.t.Errorf("%s, %s: %s", get(b, chromedp.Location()), scheme, text)
		}
	}
	if get(b, chromedp.Evaluate[bool](`document.documentElement.scrollWidth > innerWidth`)) {
		b.t.Errorf("%s is wider than the window", get(b, chromedp.Location()))
	}
}

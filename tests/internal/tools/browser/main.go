// Command browser drives one headless Chromium for the tests of the page. It is in a module of its own, so that
// programs that import regent don't depend on the driver.
//
// Each line of its input is a JSON list with the name of a step and its arguments. Each line of its output is the
// answer to one step. The messages of the browser's console go to standard error. It ends with its input.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var (
	patience = flag.Duration("patience", time.Minute, "the time limit of one step")
	trust    = flag.String("trust", "", "accept certificates with this key: the SHA-256 of its SubjectPublicKeyInfo, in Base64")
)

func main() {
	flag.Parse()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.WindowSize(1280, 900), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true))
	if *trust != "" {
		options = append(options, chromedp.Flag("ignore-certificate-errors-spki-list", *trust))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	defer stop()
	ctx, closeTab := chromedp.NewContext(ctx)
	defer closeTab()
	if err := chromedp.Do(ctx); err != nil {
		log.Fatalf("can't start Chromium (Debian's package chromium): %v", err)
	}
	go func() {
		for message, err := range chromedp.Console(ctx) {
			if err == nil {
				log.Printf("%+v", message)
			}
		}
	}()
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for words := []string{}; in.Decode(&words) == nil; {
		var answer struct {
			Result any
			Error  string
		}
		var err error
		if answer.Result, err = step(ctx, words[0], words[1:]); err != nil {
			answer.Error = err.Error()
		}
		if out.Encode(answer) != nil {
			return
		}
	}
}

func step(ctx context.Context, name string, args []string) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	number := func(i int) float64 { n, _ := strconv.ParseFloat(args[i], 64); return n }
	switch name {
	case "open":
		return nil, chromedp.Do(ctx, chromedp.Navigate(args[0]))
	case "eval":
		return chromedp.Run(ctx, chromedp.Evaluate[any](args[0], chromedp.EvalAwaitPromise))
	case "focus":
		return nil, chromedp.Do(ctx, chromedp.Focus(args[0]))
	case "type":
		return nil, chromedp.Do(ctx, chromedp.KeyEvent(strings.ReplaceAll(args[0], "\n", kb.Enter)))
	case "click":
		return nil, chromedp.Do(ctx, chromedp.MouseClickXY(number(0), number(1)))
	case "drag":
		return nil, chromedp.Do(ctx, chromedp.DragAndDrop(args[0], args[1]))
	case "resize":
		return nil, chromedp.Do(ctx, chromedp.EmulateViewport(int64(number(0)), int64(number(1))))
	case "scheme":
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: args[0]}}
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		return nil, err
	case "screenshot":
		return chromedp.Run(ctx, chromedp.FullScreenshot(100))
	}
	return nil, fmt.Errorf("unknown step %q", name)
}

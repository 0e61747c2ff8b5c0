// Command skips names the tests that have not run to their end in any of some records of "go test -json".
//
//	skips [-allowed FILE] RECORD…
//
// Alone, it prints a summary, an empty line, and then each test with its reason.
// With -allowed, it fails unless that list excuses each of them.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
)

func main() {
	list := flag.String("allowed", "", "the list of the skips that are no failure")
	flag.Parse()
	if err := run(os.Stdout, *list, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "skips:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, list string, records []string) error {
	skips, err := readSkips(records)
	if err != nil {
		return err
	}
	if list == "" {
		printReport(out, skips)
		return nil
	}
	allowed, err := readAllowed(list)
	if err != nil {
		return err
	}
	refused := slices.DeleteFunc(skips, allowed.has)
	for _, s := range refused {
		fmt.Fprintln(out, "SKIPPED:", s)
	}
	if len(refused) > 0 {
		return fmt.Errorf("%d tests have skipped themselves. Give this machine what they need, or add them to tests/gate/allowed-skips.txt", len(refused))
	}
	return nil
}

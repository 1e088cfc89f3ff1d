// Command gendocs updates the generated parts of the manual. "make docs" runs it in the root of the module.
//
// Each text has one source:
//
//	command definitions  ─>  ops/docs/commands.md
//	setting definitions  ─>  ops/docs/settings.md
//	metric definitions   ─>  ops/docs/metrics.md
//	ops/docs/*.md        ─>  ops/dist/man/*
//
// The tests of this package fail if a generated file is stale. They also check the manual's links and examples, and the
// references to it in messages.
package main

import (
	"fmt"
	"os"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "gendocs:", err)
		os.Exit(1)
	}
}

func run() error {
	pages, err := readPages(os.DirFS("."))
	if err != nil {
		return err
	}
	files, err := generate(pages)
	if err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

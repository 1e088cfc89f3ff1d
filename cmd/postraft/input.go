package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/dict"
	"postraft/dict/pattern"
)

// withFile calls f with the content of a file, or with standard input for "-". size is -1 if it is not known.
func (a *app) withFile(name string, f func(in io.Reader, size int64) error) error {
	if name == "-" {
		return f(a.in, -1)
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	size := int64(-1)
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	} else if err == nil && info.IsDir() {
		return api.Errorf(api.BadData, "%s is a directory", name)
	}
	return f(file, size)
}

// loadTable reads the source text or the rules of a table from a file, or from standard input for "-".
func (a *app) loadTable(file, typ string, opts dict.SourceOptions) (content dict.Content, err error) {
	var warnings []dict.Problem
	var badText error
	err = a.withFile(file, func(in io.Reader, size int64) error {
		bar := a.progress("reading "+inputName(file), size, true)
		defer bar.done()
		content, warnings, badText = pattern.Load(io.TeeReader(in, bar), typ, opts)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return content, a.reportProblems(file, warnings, badText)
}

func inputName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

// reportProblems prints the warnings about a source text, and returns err with advice. It returns nil if err is nil.
func (a *app) reportProblems(file string, warnings []dict.Problem, err error) error {
	for _, w := range warnings {
		fmt.Fprintln(a.err, oneLine("postraft: warning: %s: %s", inputName(file), w))
	}
	if err == nil {
		return nil
	}
	e := api.Errorf(api.BadData, "%s: %v", inputName(file), err)
	var badLines *dict.SourceError
	switch {
	case !errors.As(err, &badLines):
	case badLines.IsAliasFile():
		return e.Advise("nothing was changed; to read it as postalias(1) does, run: postraft table import NAME %s --type aliases", file)
	case !badLines.Skippable:
		return e.Advise("nothing was changed; correct the text")
	default:
		return e.Advise("nothing was changed; correct the text, or use --lenient to accept what Postfix accepts")
	}
	return e
}

func sourceFlags(cmd *cobra.Command, opts *dict.SourceOptions) {
	cmd.Flags().BoolVar(&opts.Lenient, "lenient", false,
		"postmap's rules: skip bad lines, the first of two equal keys stays, with warnings")
	cmd.Flags().BoolVar(&opts.NoFold, "no-fold", false, "keep keys as they are written (postmap -f)")
	cmd.Flags().BoolVar(&opts.NoUTF8, "no-utf8", false,
		"for Postfix with smtputf8_enable = no: take any bytes and fold only A-Z; an import stores this in the table")
}

const orAliases = "; aliases reads the text as postalias(1) does"

package tablecmd

// This file reads the file of "table import" and "table diff".

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/hint"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// loadFile parses the source text, rules or CSV in a file, and prints what the parser has to say.
func loadFile(ctx context.Context, a *app.App, name, tableType string, text dict.SourceOptions, format tablefile.Options) (tablefile.File, error) {
	in, err := a.OpenInput(name)
	if err != nil {
		return tablefile.File{}, err
	}
	defer in.Close()

	limit := a.Client().NewInputLimit(ctx)
	if err := limit.Check(in.Size); err != nil {
		return tablefile.File{}, err
	}
	head, reader, err := peek(limit.Reader(in), hint.HeadSize)
	if err != nil {
		return tablefile.File{}, invalidTextError(a, name, err, format.IsCSV(name))
	}
	if advice := hint.ForBinaryFile(name, head); advice != "" {
		binary := api.Errorf(api.BadData, "%s: %s", app.DescribeInput(name), advice).Advise("nothing was changed")
		binary.Summary = api.Summary{Cause: "there is no text in " + app.DescribeInput(name), Hint: advice}
		return tablefile.File{}, binary
	}
	if warning := hint.ForQueryFile(head); warning != "" {
		a.Warnf("%s: %s", app.DescribeInput(name), warning)
	}

	text.Clock = a.Client().Clock(ctx)
	text.Memory = limit.Memory()
	bar := a.StartProgress("reading "+app.DescribeInput(name), in.Size, screen.CountBytes)
	file, err := tablefile.Load(io.TeeReader(reader, bar), name, tableType, text, format)
	bar.Finish()
	if err := limit.Err(); err != nil {
		return tablefile.File{}, err
	}

	reading := api.ReadingOf(file)
	for _, line := range reading.Summary {
		screen.PrintMessage(a.Stderr, fmt.Sprintf("postraft: %s: %s", app.DescribeInput(name), line))
	}
	for _, warning := range reading.Warnings {
		a.Warnf("%s: %s", app.DescribeInput(name), warning)
	}
	if err != nil {
		return tablefile.File{}, invalidTextError(a, name, err, format.IsCSV(name))
	}
	return file, nil
}

// peek returns up to size bytes from the start of r, and a reader for all of r. Unlike bufio.Reader.Peek, it never causes a read after the
// end, for which a terminal would wait for a second Ctrl-D.
func peek(r io.Reader, size int) (head []byte, whole io.Reader, err error) {
	head, err = io.ReadAll(io.LimitReader(r, int64(size)))
	if err != nil {
		return nil, nil, err
	}
	if len(head) < size {
		return head, bytes.NewReader(head), nil
	}
	return head, io.MultiReader(bytes.NewReader(head), r), nil
}

// invalidTextError adds the name of the file, and the flag that might help, to a parse error.
func invalidTextError(a *app.App, name string, err error, isCSV bool) error {
	if errors.Is(err, screen.ErrInterrupted) {
		return screen.ErrInterrupted
	}
	invalid := api.Errorf(api.BadData, "%s: %v", app.DescribeInput(name), err)
	if _, looksLikeRules := errors.AsType[*dict.RulesError](err); looksLikeRules {
		return invalid.Advise("%s", api.ForOperator(err).Next)
	}
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok && len(formatErr.Remedies) > 0 {
		return invalid.AdviseUnchanged("%s", formatErr.Advice(tablefile.Flag))
	}
	badLines, ok := errors.AsType[*dict.SourceError](err)
	if ok {
		invalid = invalid.WithCause("the text of %s has %s (%v)", app.DescribeInput(name), plural.Count(badLines.Count, "error", "errors"), badLines)
	}
	switch {
	case !ok:
		return invalid
	case badLines.IsAliasFile():
		return invalid.AdviseUnchanged("to read it as postalias(1) does, run: %s", a.Suggest("table import", "NAME", name).With("--type", "aliases"))
	case badLines.Skippable && isCSV:
		return invalid.AdviseUnchanged("correct these CSV rows, select other --columns, or use --lenient to skip them")
	case badLines.Skippable:
		return invalid.AdviseUnchanged("correct the text, or use --lenient to accept what Postfix accepts")
	default:
		return invalid.AdviseUnchanged("correct the text")
	}
}

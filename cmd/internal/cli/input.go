package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"postraft/cmd/internal/cli/hint"
	"postraft/dict"
	"postraft/dict/plural"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
)

// stdioName is the file name that stands for standard input or output.
const stdioName = "-"

// An input is an open file, or standard input.
type input struct {
	io.ReadCloser
	size int64 // unknownTotal unless it is a regular file
}

// openInput opens the file that an argument names. The caller must close it.
func (a *app) openInput(name string) (*input, error) {
	if name == stdioName {
		return &input{ReadCloser: io.NopCloser(a.stdin), size: unknownTotal}, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	switch {
	case err == nil && info.IsDir():
		file.Close()
		return nil, api.Errorf(api.BadData, "%s is a directory", name)
	case err == nil && info.Mode().IsRegular():
		return &input{ReadCloser: file, size: info.Size()}, nil
	default:
		return &input{ReadCloser: file, size: unknownTotal}, nil
	}
}

// rereadable returns the content of the input in a form that can be read several times. It keeps that of a pipe in memory.
func (in *input) rereadable(limit *client.InputLimit) (*io.SectionReader, error) {
	if file, isFile := in.ReadCloser.(*os.File); isFile && in.size != unknownTotal {
		return io.NewSectionReader(file, 0, in.size), limit.Check(in.size)
	}
	// The budget must allow for the copy that ReadAll makes.
	content, err := io.ReadAll(limit.Memory().Reader(limit.Reader(in), 1))
	if err := limit.Err(); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))), nil
}

// describeInput returns the name of an input for messages.
func describeInput(name string) string {
	if name == stdioName {
		return "standard input"
	}
	return name
}

// loadFile parses the source text, rules or CSV in a file, and prints what the parser has to say.
func (a *app) loadFile(ctx context.Context, name, tableType string, text dict.SourceOptions, format tablefile.Options) (tablefile.File, error) {
	in, err := a.openInput(name)
	if err != nil {
		return tablefile.File{}, err
	}
	defer in.Close()

	limit := a.client().NewInputLimit(ctx)
	if err := limit.Check(in.size); err != nil {
		return tablefile.File{}, err
	}
	head, reader, err := peek(limit.Reader(in), hint.HeadSize)
	if err != nil {
		return tablefile.File{}, invalidTextError(name, err, format.IsCSV(name))
	}
	if advice := hint.ForBinaryFile(name, head); advice != "" {
		binary := api.Errorf(api.BadData, "%s: %s", describeInput(name), advice).Advise("nothing was changed")
		binary.Summary = api.Summary{Cause: "there is no text in " + describeInput(name), Hint: advice}
		return tablefile.File{}, binary
	}
	if warning := hint.ForQueryFile(head); warning != "" {
		a.warnf("%s: %s", describeInput(name), warning)
	}

	text.Clock = a.client().Clock(ctx)
	text.Memory = limit.Memory()
	bar := a.startProgress("reading "+describeInput(name), in.size, countBytes)
	file, err := tablefile.Load(io.TeeReader(reader, bar), name, tableType, text, format)
	bar.finish()
	if err := limit.Err(); err != nil {
		return tablefile.File{}, err
	}

	reading := api.ReadingOf(file)
	for _, line := range reading.Summary {
		printMessage(a.config.Stderr, fmt.Sprintf("postraft: %s: %s", describeInput(name), line))
	}
	for _, warning := range reading.Warnings {
		a.warnf("%s: %s", describeInput(name), warning)
	}
	if err != nil {
		return tablefile.File{}, invalidTextError(name, err, format.IsCSV(name))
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
func invalidTextError(name string, err error, isCSV bool) error {
	if errors.Is(err, errInterrupted) {
		return errInterrupted
	}
	invalid := api.Errorf(api.BadData, "%s: %v", describeInput(name), err)
	if _, looksLikeRules := errors.AsType[*dict.RulesError](err); looksLikeRules {
		return invalid.Advise("%s", api.ForOperator(err).Next)
	}
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok && len(formatErr.Remedies) > 0 {
		return invalid.AdviseUnchanged("%s", formatErr.Advice(tablefile.Flag))
	}
	badLines, ok := errors.AsType[*dict.SourceError](err)
	if ok {
		invalid = invalid.WithCause("the text of %s has %s (%v)", describeInput(name), plural.Count(badLines.Count, "error", "errors"), badLines)
	}
	switch {
	case !ok:
		return invalid
	case badLines.IsAliasFile():
		return invalid.AdviseUnchanged("to read it as postalias(1) does, run: postraft table import NAME %s --type aliases", name)
	case badLines.Skippable && isCSV:
		return invalid.AdviseUnchanged("correct these CSV rows, select other --columns, or use --lenient to skip them")
	case badLines.Skippable:
		return invalid.AdviseUnchanged("correct the text, or use --lenient to accept what Postfix accepts")
	default:
		return invalid.AdviseUnchanged("correct the text")
	}
}

package cli

import (
	"errors"
	"io"
	"os"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/api"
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
		return &input{ReadCloser: io.NopCloser(a.config.Stdin), size: unknownTotal}, nil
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

// describeInput returns the name of an input for messages.
func describeInput(name string) string {
	if name == stdioName {
		return "standard input"
	}
	return name
}

// loadText parses the source text or rules in a file, and prints the parser's warnings.
func (a *app) loadText(name, tableType string, opts dict.SourceOptions) (dict.Content, error) {
	in, err := a.openInput(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	bar := a.startProgress("reading "+describeInput(name), in.size, countBytes)
	content, warnings, err := pattern.Load(io.TeeReader(in, bar), tableType, opts)
	bar.finish()
	for _, warning := range warnings {
		a.warnf("%s: %s", describeInput(name), warning)
	}
	if err != nil {
		return nil, invalidTextError(name, err)
	}
	return content, nil
}

// invalidTextError adds the name of the file, and the flag that might help, to a parse error.
func invalidTextError(name string, err error) error {
	invalid := api.Errorf(api.BadData, "%s: %v", describeInput(name), err)
	if _, looksLikeRules := errors.AsType[*dict.RulesError](err); looksLikeRules {
		return invalid.Advise("%s", api.ForOperator(err).Next)
	}
	badLines, ok := errors.AsType[*dict.SourceError](err)
	switch {
	case !ok:
		return invalid
	case badLines.IsAliasFile():
		return invalid.Advise("nothing was changed; to read it as postalias(1) does, run: postraft table import NAME %s --type aliases", name)
	case badLines.Skippable:
		return invalid.Advise("nothing was changed; correct the text, or use --lenient to accept what Postfix accepts")
	default:
		return invalid.Advise("nothing was changed; correct the text")
	}
}

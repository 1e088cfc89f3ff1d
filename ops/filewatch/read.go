package filewatch

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
)

// errBeingWritten means that the file may be incomplete, so it must be read again later.
var errBeingWritten = api.Errorf(api.Retry, "it is open for writing")

// A syntaxError means that the file is complete, but is not valid source text.
type syntaxError struct {
	err error
}

// Error implements error.
func (e *syntaxError) Error() string {
	return e.err.Error()
}

// readFile parses a file as the source text for a table of the given type. It also returns the
// problems that do not prevent an import.
func readFile(path, typ string, format dict.SourceOptions) (dict.Content, []dict.Problem, error) {
	// Without O_NONBLOCK, opening a FIFO would block.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, unreadableError(err)
	}
	defer file.Close()

	before, err := file.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !before.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s is not a regular file", path)
	}
	if isOpenForWriting(file) {
		return nil, nil, errBeingWritten
	}

	content, problems, parseErr := pattern.Load(file, typ, format)

	// A concurrent write invalidates the result, whether or not the text could be parsed.
	after, err := file.Stat()
	if err != nil || !fsutil.Unchanged(before, after) {
		return nil, nil, errBeingWritten
	}
	if parseErr != nil {
		return nil, nil, &syntaxError{err: parseErr}
	}
	return content, problems, nil
}

// explainReadError adds advice for the operator to an error of readFile. A syntax error counts as a
// content of the file, so that correcting it is recognized as an edit.
func (w *Watcher) explainReadError(err error) error {
	syntax, ok := errors.AsType[*syntaxError](err)
	if !ok {
		return err
	}
	w.noteContent(invalidDigest)

	invalid := api.InvalidText(syntax.err)
	if invalid.Reason == api.ReasonLooksLikeRules {
		return invalid
	}
	if badLines, ok := errors.AsType[*dict.SourceError](syntax.err); ok && badLines.IsAliasFile() {
		return invalid.Advise("if so, write: watch_file = aliases:%s=%s", w.Table, w.Path)
	}
	return invalid.Advise("correct the file")
}

// unreadableError returns the error for a file that cannot be opened.
func unreadableError(err error) error {
	return api.Errorf(api.Config, "%v", err).Advise("let the user of the agent read the file, or remove the setting")
}

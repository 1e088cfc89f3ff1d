package app

import (
	"bytes"
	"io"
	"os"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/client"
)

// StdioName is the file name that stands for standard input or output.
const StdioName = "-"

// An Input is an open file, or standard input.
type Input struct {
	io.ReadCloser
	Size int64 // screen.UnknownTotal unless it is a regular file
}

// OpenInput opens the file that an argument names. The caller must close it.
func (a *App) OpenInput(name string) (*Input, error) {
	if name == StdioName {
		return &Input{ReadCloser: io.NopCloser(a.In), Size: screen.UnknownTotal}, nil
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
		return &Input{ReadCloser: file, Size: info.Size()}, nil
	default:
		return &Input{ReadCloser: file, Size: screen.UnknownTotal}, nil
	}
}

// Rereadable returns the content of the input in a form that can be read several times. It keeps that of a pipe in memory.
func (in *Input) Rereadable(limit *client.InputLimit) (*io.SectionReader, error) {
	if file, isFile := in.ReadCloser.(*os.File); isFile && in.Size != screen.UnknownTotal {
		return io.NewSectionReader(file, 0, in.Size), limit.Check(in.Size)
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

// DescribeInput returns the name of an input for messages.
func DescribeInput(name string) string {
	if name == StdioName {
		return "standard input"
	}
	return name
}

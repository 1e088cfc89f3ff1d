// Package private reads and writes files that only their owner and group may see, such as a secret or a password.
package private

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"postraft/dict"
)

const maxSize = 64 << 10 // bytes

// ReadText reads a small file through dict.Clean. It fails if others than its owner and group can access the file.
func ReadText(path string) ([]byte, error) {
	text, _, err := read(path)
	if err != nil {
		return nil, err
	}
	return clean(path, text)
}

// ReadFile is ReadText, but it does not clean a text that passes for cluster secrets as it is. A cluster's secret may begin with a byte
// order mark, and removing that would lock the node out.
func ReadFile(path string) ([]byte, fs.FileInfo, error) {
	text, info, err := read(path)
	if err == nil && secrets(text) == nil {
		text, err = clean(path, text)
	}
	return text, info, err
}

// Hidden names what is part of a secret in a file, although an editor does not show it. It is empty if there is nothing.
func Hidden(path string) string {
	text, _, _ := ReadFile(path) // whoever needs the secrets reports the error
	switch all := secrets(text); {
	case bytes.ContainsRune(all, 0):
		return "encoding UTF-16 or UTF-32"
	case bytes.ContainsRune(all, '\ufeff'):
		return "byte order mark"
	case bytes.ContainsRune(all, '\r'):
		return "carriage return"
	default:
		return dict.Lookalike(all)
	}
}

// secrets joins the lines that are no comments. It returns nil if one of them is too short for a secret.
func secrets(text []byte) (all []byte) {
	const shortest = 32
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) == 0 || line[0] == '#' {
			continue
		}
		if len(line) < shortest {
			return nil
		}
		all = append(all, line...)
	}
	return all
}

func clean(path string, text []byte) ([]byte, error) {
	text, err := io.ReadAll(dict.Clean(bytes.NewReader(text)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func read(path string) ([]byte, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // O_NONBLOCK: opening a pipe must not block
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s is not a regular file", path)
	}
	if mode := info.Mode().Perm(); mode&0o007 != 0 {
		return nil, nil, fmt.Errorf("%s is accessible to other users (mode %04o); run: chmod o= %s", path, mode, path)
	}
	text, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err == nil && len(text) > maxSize {
		err = fmt.Errorf("%s is longer than %d bytes", path, maxSize)
	}
	return text, info, err
}

package testkit

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A Damage is a way in which a disk or a file system spoils a file.
type Damage string

const (
	flippedBit Damage = "flipped"
	truncated  Damage = "truncated"
	emptied    Damage = "emptied"
	deleted    Damage = "deleted"
)

// Damages returns all kinds of Damage.
func Damages() []Damage {
	return []Damage{flippedBit, truncated, emptied, deleted}
}

// Apply damages a file at a random position. It ignores the zeros at the end of the file, which are merely room for more data.
func (d Damage) Apply(t testing.TB, path string, random *rand.Rand) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	used := len(bytes.TrimRight(content, "\x00"))
	switch {
	case d == deleted:
		err = os.Remove(path)
	case d == emptied || used == 0:
		err = os.Truncate(path, 0)
	case d == truncated:
		err = os.Truncate(path, random.Int64N(int64(used)))
	default:
		content[random.IntN(used)] ^= 1 << random.IntN(8)
		err = os.WriteFile(path, content, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// ListFiles returns the relative paths of all regular files below dir, in lexical order.
func ListFiles(t testing.TB, dir string) []string {
	t.Helper()
	var files []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// FileDigests returns the path, size and checksum of each file below dir, one per line. Tests use it to show that nothing has changed.
func FileDigests(t testing.TB, dir string) string {
	t.Helper()
	var lines strings.Builder
	for _, name := range ListFiles(t, dir) {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		sum := crc32.NewIEEE()
		size, err := io.Copy(sum, file)
		file.Close()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&lines, "%s %d %08x\n", name, size, sum.Sum32())
	}
	return lines.String()
}

package dbfile

// List needs memory for several copies of a database. This file passes on one entry at a time, for a caller that keeps only a few of them.

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math"
	"os"

	"golang.org/x/sync/errgroup"

	"postraft/dict"
	"postraft/proxy/postcmd"
)

// A Visitor gets an entry that is valid until it returns. Its error ends the scan.
type Visitor func(key, value []byte) error

// Scan visits the entries of a database in no order, including those that postalias(1) adds for its own use. A cdb database can have a key
// twice, and a lookup finds the first. After an error, the caller must discard the entries that it has seen.
func Scan(ctx context.Context, configDir string, name dict.Name, visit Visitor) error {
	if name.Type == "cdb" {
		return scanCDBFile(name.Map+dict.DatabaseSuffix(name.Type), visit)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reader, writer := io.Pipe()
	var postmap errgroup.Group
	postmap.Go(func() error {
		defer writer.Close()
		said, err := postcmd.RunPostfix(ctx, configDir, "postmap", nil, writer, "-s", name.String())
		if err != nil {
			return postcmd.CommandError("postmap", said, err)
		}
		return nil
	})
	if err := scanLines(reader, visit); err != nil {
		cancel()
		reader.Close()
		postmap.Wait() // It has only been interrupted.
		return err
	}
	return postmap.Wait()
}

// scanLines visits the entries in the output of "postmap -s".
func scanLines(output io.Reader, visit Visitor) error {
	lines := bufio.NewScanner(output)
	lines.Buffer(make([]byte, 64<<10), math.MaxInt)
	lines.Split(splitAtNewline)
	for lines.Scan() {
		if err := visit(cutListedKey(lines.Bytes())); err != nil {
			return err
		}
	}
	return lines.Err()
}

// splitAtNewline is like bufio.ScanLines, but keeps a carriage return. It drops an incomplete last line, which only a failed postmap leaves.
func splitAtNewline(data []byte, _ bool) (advance int, line []byte, err error) {
	line, _, isComplete := bytes.Cut(data, []byte("\n"))
	if !isComplete {
		return 0, nil, nil
	}
	return len(line) + 1, line, nil
}

// cutListedKey is CutKey for a line of "postmap -s". It is faster for the usual key, which has no quotes.
func cutListedKey(line []byte) (key, value []byte) {
	key, value, _ = bytes.Cut(line, []byte("\t"))
	if bytes.IndexByte(key, '"') < 0 && bytes.IndexByte(key, '\\') < 0 {
		return key, value
	}
	quotedKey, rest := CutKey(string(line), "\t")
	return []byte(quotedKey), []byte(rest)
}

func scanCDBFile(path string, visit Visitor) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return scanCDB(file, info.Size(), visit)
}

// TypeOfDB returns the type of a file that ends in .db. It is hash unless its magic number is that of another type of Berkeley DB.
func TypeOfDB(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return "hash"
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, dict.DatabaseHeadSize))
	if err != nil {
		return "hash"
	}
	if typ := dict.RecognizeDatabase(head); dict.DatabaseTypeOf(typ).IsBerkeleyDB() {
		return typ
	}
	return "hash"
}

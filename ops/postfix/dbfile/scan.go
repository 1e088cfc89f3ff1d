package dbfile

// List needs memory for several copies of a database. This file passes on one entry at a time, for a caller that keeps only a few of them.

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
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
	lines := bufio.NewReaderSize(output, 64<<10)
	for {
		line, err := lines.ReadString('\n')
		if err == io.EOF {
			return nil // Only a postmap that has failed leaves an incomplete line.
		}
		if err != nil {
			return err
		}
		key, value := CutKey(line[:len(line)-1], "\t")
		if err := visit([]byte(key), []byte(value)); err != nil {
			return err
		}
	}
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

// The magic number of a Berkeley DB file says whether its type is hash or btree. It has the byte order of the host.
const (
	magicOffset = 12
	magicSize   = 4
	btreeMagic  = 0x053162
)

// TypeOfDB returns the type of a file that ends in .db. It is hash unless the file is known to be a btree.
func TypeOfDB(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return "hash"
	}
	defer file.Close()
	var magic uint32
	err = binary.Read(io.NewSectionReader(file, magicOffset, magicSize), binary.NativeEndian, &magic)
	if err == nil && magic == btreeMagic {
		return "btree"
	}
	return "hash"
}

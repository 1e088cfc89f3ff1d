package mirror

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/proxy/postcmd"
)

// buildDatabase builds the database for a text file with the given number of entries, and verifies
// that it is complete. When the disk is full, postmap(1) silently builds a partial lmdb database.
func (m *Mirror) buildDatabase(ctx context.Context, target dict.Name, entries int, format dict.SourceOptions) error {
	program := cmp.Or(m.Postmap, "postmap")
	if format.Aliases {
		program = "postalias"
	}
	if err := m.runPostfix(ctx, program, io.Discard, target.String()); err != nil {
		return err
	}
	if dict.DatabaseTypeOf(target.Type).IsUnlistable {
		return nil // For cdb, postmap does report its write errors.
	}

	stored, err := m.countEntries(ctx, program, target, format.Aliases)
	if err != nil {
		return fmt.Errorf("verify the database: %w", err)
	}
	if stored == entries {
		return nil
	}
	hint := "is the disk full?"
	if format.NoUTF8 {
		hint = "does main.cf lack smtputf8_enable = no, or is the disk full?"
	}
	return fmt.Errorf("the database that %s built has %d entries, not %d: %s", filepath.Base(program), stored, entries, hint)
}

// countEntries lists a database and returns the number of its entries. The markers that
// postalias(1) adds to an alias database do not count.
func (m *Mirror) countEntries(ctx context.Context, program string, target dict.Name, isAliases bool) (int, error) {
	if !isAliases {
		var counter lineCounter
		err := m.runPostfix(ctx, program, &counter, "-s", target.String())
		return counter.lines, err
	}

	var listing bytes.Buffer
	if err := m.runPostfix(ctx, program, &listing, "-s", target.String()); err != nil {
		return 0, err
	}
	entries := 0
	for line := range bytes.Lines(listing.Bytes()) {
		name, _, _ := bytes.Cut(line, []byte(":\t"))
		if !dict.IsAliasMarker(name) {
			entries++
		}
	}
	return entries, nil
}

// runPostfix runs one of Postfix's programs. If it fails, the error includes the last line of its
// standard error, which has the fatal message.
func (m *Mirror) runPostfix(ctx context.Context, program string, stdout io.Writer, args ...string) error {
	stderr, err := postcmd.RunPostfix(ctx, m.ConfigDir, program, nil, stdout, args...)
	if err == nil {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	return fmt.Errorf("%s %s: %w: %s", filepath.Base(program), m.Target.Type, err, lines[len(lines)-1])
}

// A lineCounter is an io.Writer that counts lines and discards them.
type lineCounter struct {
	lines int
}

// Write implements io.Writer.
func (c *lineCounter) Write(p []byte) (int, error) {
	c.lines += bytes.Count(p, []byte{'\n'})
	return len(p), nil
}

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"
	"unicode"

	"postraft/ops/client"
	"postraft/fsm"
)

func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// printIndex prints the log index of a change in JSON. A script can wait with it until other nodes have applied the
// change.
func (a *app) printIndex(c *client.Client) error {
	if !a.json {
		return nil
	}
	return printJSON(a.out, map[string]uint64{"index": c.Index()})
}

// columns prints rows with aligned columns.
func columns(w io.Writer, rows [][]any) error {
	t := tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				io.WriteString(t, "\t")
			}
			fmt.Fprint(t, cell)
		}
		io.WriteString(t, "\n")
	}
	return t.Flush() // returns the first error of all writes
}

// field returns a key or value for an output line. Text with control characters is quoted, so that it cannot be taken
// for the end of the field or the line.
func field(b []byte) string { return quoteIf(b, unicode.IsControl) }

// lastField is like field, for the last field of a line. Tabs are not quoted, because they are common in values: a
// value that continues on the next line of the source text contains the white space.
func lastField(b []byte) string {
	return quoteIf(b, func(r rune) bool { return r != '\t' && unicode.IsControl(r) })
}

func quoteIf(b []byte, bad func(rune) bool) string {
	if bytes.ContainsFunc(b, bad) {
		return strconv.Quote(string(b))
	}
	return string(b)
}

func tableRows(tables []fsm.TableInfo) [][]any {
	rows := [][]any{{"TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "DIGEST"}}
	for _, t := range tables {
		rows = append(rows, []any{t.Name, t.Type, t.Entries, t.Bytes, t.Version, t.Digest})
	}
	return rows
}

// A jsonList writes a JSON array one element at a time, so that a large table need not fit into memory.
type jsonList struct {
	w    *bufio.Writer
	rows int
}

func newJSONList(w io.Writer) *jsonList {
	l := &jsonList{w: bufio.NewWriterSize(w, 64<<10)}
	l.w.WriteString("[")
	return l
}

func (l *jsonList) add(v any) error {
	row, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if l.rows > 0 {
		l.w.WriteString(",")
	}
	l.rows++
	l.w.WriteString("\n  ")
	_, err = l.w.Write(row)
	return err
}

func (l *jsonList) end() error {
	if l.rows > 0 {
		l.w.WriteString("\n")
	}
	l.w.WriteString("]\n")
	return l.w.Flush()
}

// answer prints a line, or result as JSON.
func (a *app) answer(result any, format string, args ...any) error {
	if a.json {
		return printJSON(a.out, result)
	}
	return a.say(format, args...)
}

// say prints a line, unless the output is JSON.
func (a *app) say(format string, args ...any) error {
	if a.json {
		return nil
	}
	_, err := fmt.Fprintf(a.out, format+"\n", args...)
	return err
}

// The functions below return the text of a cell for columns. A dash means that there is nothing.

func timeOrDash(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02T15:04:05Z")
}

func valueOrDash(value []byte) string {
	if value == nil {
		return "-"
	}
	return field(value)
}

func indexOrDash(index uint64) string {
	if index == 0 {
		return "-"
	}
	return fmt.Sprint(index)
}

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/text/encoding/unicode"

	"postraft/cmd/internal/kit"
)

// A listFile is one way to save the list that importCSV imports.
type listFile struct {
	label   string
	name    string
	header  string
	row     string // the format of a row, which takes the number of the entry twice
	isUTF16 bool
}

// listFiles starts with the source text, to which the others are compared.
var listFiles = []listFile{
	{label: "source text", name: "list", row: keyFormat + " " + valueFormat + "\n"},
	{label: "CSV", name: "plain.csv", header: "key,value\n", row: keyFormat + "," + valueFormat + "\n"},
	{
		label:   "CSV, quoted, SMTP:, UTF-16",
		name:    "exchange.csv",
		header:  `"Alias","Target"` + "\r\n",
		row:     `"SMTP:` + keyFormat + `","` + valueFormat + `"` + "\r\n",
		isUTF16: true,
	},
}

// importCSV compares imports of the same list in several formats. Each one creates a new table.
func importCSV(b *bench) {
	agents := b.startAgents(1)
	order := rand.Perm(million)
	for _, file := range listFiles {
		file.write(b, order)
	}

	times := make([][]time.Duration, len(listFiles))
	for range b.rounds {
		for i, file := range listFiles {
			took := timed(func() { agents[0].importAll(b.path(file.name)) })
			times[i] = append(times[i], took)
			agents[0].postraft("table", "drop", "virtual")
		}
	}

	b.row("format", "time", "ratio to source text")
	for i, file := range listFiles {
		b.row(file.label, spread(times[i]), ratio(times[i], times[0]))
	}
}

func (f listFile) write(b *bench, order []int) {
	text := []byte(f.header)
	for _, i := range order {
		text = fmt.Appendf(text, f.row, i, i)
	}
	if f.isUTF16 {
		var err error
		text, err = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(text)
		kit.Must(b, err)
	}
	kit.Must(b, os.WriteFile(b.path(f.name), text, 0o644))
}

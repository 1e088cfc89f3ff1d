package csvtable

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestScanner_EqualsEncodingCSV ensures that the scanner splits a well-formed file into the same cells as encoding/csv.
func TestScanner_EqualsEncodingCSV(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, separator := range []byte(",;\t") {
		for range 100 {
			file := randomFile(t, random, separator)
			reader := csv.NewReader(bytes.NewReader(file))
			reader.Comma = rune(separator)
			want, err := reader.ReadAll()
			if err != nil {
				t.Fatal(err)
			}
			got := scanAll(t, file, separator)
			if !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("%q\nis split into %q\nwant %q", file, got, want)
			}
		}
	}
}

// randomFile returns a file of five rows and three columns.
func randomFile(t *testing.T, random *rand.Rand, separator byte) []byte {
	t.Helper()
	var rows [][]string
	for range 5 {
		rows = append(rows, []string{randomCell(random), randomCell(random), randomCell(random)})
	}
	var file bytes.Buffer
	writer := csv.NewWriter(&file)
	writer.Comma = rune(separator)
	writer.UseCRLF = random.IntN(2) == 0
	if err := writer.WriteAll(rows); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// randomCell returns a cell that may need quotes. It neither begins nor ends with white space, which only our scanner trims.
func randomCell(random *rand.Rand) string {
	pieces := []string{"a", "é", `"`, ",", ";", "a b", "a\tb", "a\nb", "a\n\nb", "a\n#b"}
	var cell string
	for range 1 + random.IntN(3) {
		cell += pieces[random.IntN(len(pieces))]
	}
	return cell
}

func scanAll(t *testing.T, file []byte, separator byte) [][]string {
	t.Helper()
	var rows [][]string
	s := newScanner(bytes.NewReader(file), separator)
	for {
		rec, err := s.next()
		if errors.Is(err, io.EOF) {
			return rows
		}
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		var row []string
		for _, cell := range rec.cells {
			row = append(row, string(cell))
		}
		rows = append(rows, row)
	}
}

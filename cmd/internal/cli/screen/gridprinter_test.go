package screen

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// TestGridPrinter ensures that the items before an error are printed in columns, and that an empty list has no headings.
func TestGridPrinter(t *testing.T) {
	for want, items := range map[string][]string{
		"":                                   nil,
		"KEY    VALUE\na      1\nbbbbb  2\n": {"a 1", "bbbbb 2"},
	} {
		var out strings.Builder
		printer := NewGridPrinter(New(nil, &out, io.Discard), []string{"KEY", "VALUE"}, strings.Fields)
		for _, item := range items {
			if err := printer.Print(item); err != nil {
				t.Fatal(err)
			}
		}
		if err := printer.Finish(io.ErrUnexpectedEOF); !errors.Is(err, io.ErrUnexpectedEOF) || out.String() != want {
			t.Errorf("got %q and %v, want %q", out.String(), err, want)
		}
	}
}

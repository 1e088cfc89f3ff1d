package tablefile_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/tablefile"
)

// TestLoad_TextWithCSVOption ensures that neither error for source text with a CSV option merely advises the command that gives the other.
func TestLoad_TextWithCSVOption(t *testing.T) {
	const text = "info@example.com ann@example.net\nsales@example.com bob@example.net\n"
	for _, test := range []struct{ typ, option, value, want string }{
		{typ: dict.TypeHash, option: "encoding", value: "windows-1252", want: "iconv -f windows-1252 -t UTF-8"},
		{typ: dict.TypeRegexp, option: "encoding", value: "latin1", want: "iconv -f latin1 -t UTF-8"},
		{typ: dict.TypeHash, option: "duplicates", value: "join", want: "leave out the CSV options"},
	} {
		var options tablefile.Options
		if err := options.Set(test.option, test.value); err != nil {
			t.Fatal(err)
		}
		_, err := tablefile.Load(strings.NewReader(text), "virtual", test.typ, dict.SourceOptions{}, options)
		formatErr, hasAdvice := errors.AsType[*dict.FormatError](err)
		if !hasAdvice || !strings.Contains(formatErr.Advice(tablefile.Flag), test.want) {
			t.Errorf("%s: got %#v, want advice with %q", test.option, err, test.want)
		}
		if err := options.Set("format", "text"); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s and the text format: got %v, want %q", test.option, err, test.want)
		}
	}
}

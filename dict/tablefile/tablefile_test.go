package tablefile_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/tablefile"
)

// describe returns the entries and notes of a file, or the format that its error suggests.
func describe(file tablefile.File, err error) string {
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok {
		return "try " + formatErr.Remedies[0].Value
	}
	if err != nil {
		return err.Error()
	}
	var parts []string
	for key, value := range file.All() {
		parts = append(parts, fmt.Sprintf("%s=%s", key, value))
	}
	for _, annotation := range file.Annotations {
		parts = append(parts, "#"+annotation.Note)
	}
	return strings.Join(parts, " ")
}

// inUTF16 returns an ASCII text as Windows PowerShell saves it.
func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// TestLoad ensures that the options, and then the name of a file, select its format, and that each format gets the options.
func TestLoad(t *testing.T) {
	const csv = "Ü@X.test,b@x.test\n"
	tests := map[string]struct {
		name   string
		typ    string
		text   string
		source dict.SourceOptions
		format tablefile.Options
		want   string
	}{
		"text":             {text: "# note\nA b\n", want: "a=b"},
		"text with notes":  {text: "# note\nA b\n", format: tablefile.Options{Notes: true}, want: "a=b #note"},
		"text by option":   {name: "t.csv", text: "a,b c\n", format: tablefile.Options{Format: tablefile.Text}, want: "a,b=c"},
		"CSV by name":      {name: "T.CSV", text: csv, want: "ü@x.test=b@x.test"},
		"CSV by option":    {text: csv, format: tablefile.Options{Format: tablefile.CSV}, want: "ü@x.test=b@x.test"},
		"CSV not folded":   {name: "t.csv", text: csv, source: dict.SourceOptions{NoFold: true}, want: "Ü@X.test=b@x.test"},
		"CSV without UTF8": {name: "t.csv", text: csv, source: dict.SourceOptions{NoUTF8: true}, want: "Ü@x.test=b@x.test"},
		"CSV for rules":    {name: "t.csv", typ: dict.TypePCRE, text: csv, want: "try text"},
		"text in UTF-16":   {text: inUTF16("A b\r\nc d\r\n"), want: "a=b c=d"},
		"CSV in UTF-16":    {text: inUTF16("a@x,b@x\r\n"), want: "try csv"},
		"text in Latin-1":  {text: "j\xf6rg b\n", source: dict.SourceOptions{NoUTF8: true}, want: "j\xf6rg=b"},
		"Postfix's file":   {text: "\xff\xfea b\n", source: dict.SourceOptions{NoUTF8: true, Verbatim: true}, want: "\xff\xfea=b"},
	}
	for name, test := range tests {
		typ := cmp.Or(test.typ, dict.TypeHash)
		got := describe(tablefile.Load(strings.NewReader(test.text), test.name, typ, test.source, test.format))
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestOptions_Set ensures that an option of CSV implies that format and excludes text, and can be repeated in a shell.
func TestOptions_Set(t *testing.T) {
	var options tablefile.Options
	if err := options.Set("separator", ";"); err != nil {
		t.Fatal(err)
	}
	if !options.IsCSV("table.txt") {
		t.Error("a separator does not imply CSV")
	}
	for _, option := range []string{"format=text", "format=xml", "colour=red"} {
		name, value, _ := strings.Cut(option, "=")
		if err := options.Set(name, value); err == nil {
			t.Errorf("%s is accepted", option)
		}
	}
	if got := options.Flags(); !slices.Equal(got, []string{"--separator ';'"}) {
		t.Errorf("the flags are %q", got)
	}
	if got := tablefile.ShellQuote("it's"); got != `'it'\''s'` {
		t.Errorf("ShellQuote returns %s", got)
	}
}

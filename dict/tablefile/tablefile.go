// Package tablefile reads the content of a table from a file in any format that an import accepts: postmap source text, an alias
// file, the rules of a pattern table, a list of networks, or CSV. The command, the API and watched files all use it, so they read a
// file alike.
package tablefile

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/internal/charset"
	"postraft/dict/pattern"
)

// A Format is the format of a file.
type Format string

const (
	Auto Format = ""     // CSV if the name of the file or a CSV option says so; otherwise text that does not look like CSV
	Text Format = "text" // what Postfix reads for the type of the table
	CSV  Format = "csv"
)

// Options select the format of a file. The zero value infers it.
type Options struct {
	Format Format
	Notes  bool             // in source text, the comment directly above an entry is its note
	CSV    csvtable.Options // Load sets its fields Lenient, NoFold, NoUTF8, Memory and Clock

	flags []string // what Set was called with
}

// OptionNames returns the names that Set accepts.
func OptionNames() []string {
	return append([]string{"format"}, csvtable.OptionNames()...)
}

// Set parses an option as it is written in a flag, a query parameter or postraft.cf.
func (o *Options) Set(name, value string) error {
	var err error
	switch {
	case !slices.Contains(OptionNames(), name):
		err = fmt.Errorf("want one of the options %s", strings.Join(OptionNames(), ", "))
	case name != "format":
		err = o.CSV.Set(name, value)
	case Format(value) == Text || Format(value) == CSV:
		o.Format = Format(value)
	default:
		err = errors.New("want text or csv")
	}
	if err != nil {
		return err
	}
	if o.Format == Text && o.CSV.IsCustomized() {
		return fmt.Errorf("the text format does not support the options %s; if the file is CSV, leave out the format; otherwise, %s",
			strings.Join(csvtable.OptionNames(), ", "), o.stepsForText())
	}
	o.flags = append(o.flags, Flag(name, value))
	return nil
}

// stepsForText says what must happen before a file for which CSV options were given can be read as text.
func (o Options) stepsForText() string {
	const leaveOut = "leave out the CSV options"
	if o.CSV.Encoding == "" {
		return leaveOut
	}
	return fmt.Sprintf(`convert it with "iconv -f %s -t UTF-8", and %s`, o.CSV.Encoding, leaveOut)
}

// withStepsForText corrects the advice to select the text format, which cannot be followed beside CSV options.
func (o Options) withStepsForText(err error) error {
	formatErr, hasRemedies := errors.AsType[*dict.FormatError](err)
	if !hasRemedies || !o.CSV.IsCustomized() {
		return err
	}
	for i, remedy := range formatErr.Remedies {
		if remedy.Option == "format" && Format(remedy.Value) == Text {
			formatErr.Remedies[i].Purpose += " (first " + o.stepsForText() + ")"
		}
	}
	return err
}

// Flags returns the options that have been set, as flags for a shell.
func (o Options) Flags() []string {
	return o.flags
}

// Flag returns an option as a flag for a shell.
func Flag(name, value string) string {
	return "--" + name + " " + ShellQuote(value)
}

// shellWord matches a word that a shell leaves as it is.
var shellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// ShellQuote returns a text as one word for a shell.
func ShellQuote(text string) string {
	if shellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// IsCSV reports whether the file with the given name, which may be empty, is read as CSV.
func (o Options) IsCSV(name string) bool {
	if o.Format != Auto {
		return o.Format == CSV
	}
	// The CSV reader cannot read a workbook either, but says how to convert it.
	extensions := []string{".csv", ".tsv", ".xlsx", ".xls", ".ods"}
	return slices.Contains(extensions, strings.ToLower(filepath.Ext(name))) || o.CSV.IsCustomized()
}

// A File is the content of a file, and what the reader has to say about it.
type File struct {
	dict.Content
	Annotations     []dict.Annotation
	TemporaryDigest []byte // see csvtable.Report

	Problems []dict.Problem // lines that were skipped or are doubtful, but do not prevent an import
	Summary  []string       // how the file was read; nothing in it calls for action
}

// Load reads a file for a table of the given type. The name only selects the format. Even after an error, the result may have
// Problems.
func Load(r io.Reader, name, typ string, text dict.SourceOptions, opts Options) (File, error) {
	if !opts.IsCSV(name) {
		text.Notes = opts.Notes
		text.IsText = text.IsText || opts.Format == Text
		return loadText(r, typ, text)
	}

	csv := opts.CSV
	csv.Lenient = text.Lenient
	csv.NoFold = text.NoFold
	csv.NoUTF8 = text.NoUTF8
	csv.Memory = text.Memory
	csv.Clock = text.Clock
	file, err := loadCSVAs(r, typ, csv)
	return file, opts.withStepsForText(err)
}

// loadCSVAs reads CSV for a table of the given type.
func loadCSVAs(r io.Reader, typ string, csv csvtable.Options) (File, error) {
	switch {
	case typ == dict.TypeCIDR:
		return loadNetworks(r, csv)
	case dict.IsPattern(typ):
		return File{}, &dict.FormatError{
			Cause:    fmt.Sprintf("CSV is for tables of fixed keys or networks, not for the rules of a %s table", typ),
			Remedies: []dict.Remedy{{Option: "format", Value: string(Text), Purpose: "if the file has rules"}},
		}
	default:
		return loadCSV(r, csv)
	}
}

func loadText(r io.Reader, typ string, opts dict.SourceOptions) (File, error) {
	// A verbatim file is one that Postfix reads too, and Postfix decodes nothing.
	if !opts.Verbatim {
		text, err := charset.Decode(r, "")
		if err != nil {
			return File{}, err
		}
		r = text
	}
	content, problems, err := pattern.Load(r, typ, opts)
	if typ == dict.TypeCIDR && content != nil && (err != nil || len(problems) > 0) {
		if err := checkHasResults(pattern.Text(content.All())); err != nil {
			return File{}, err
		}
	}

	file := File{Content: content, Problems: problems}
	if source, isSource := content.(*dict.Source); isSource && err == nil {
		file.Annotations = source.Annotations()
	}
	return file, err
}

func loadCSV(r io.Reader, opts csvtable.Options) (File, error) {
	content, report, err := csvtable.Load(r, opts)
	if err != nil {
		return File{Problems: report.Warnings}, err
	}
	return File{
		Content:         content,
		Annotations:     content.Annotations(),
		TemporaryDigest: report.TemporaryDigest,
		Problems:        report.Warnings,
		Summary:         report.Summary(),
	}, nil
}

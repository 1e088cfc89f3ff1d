package tablefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/csvtable"
	"postraft/dict/internal/charset"
	"postraft/dict/pattern"
)

// loadNetworks reads CSV for a cidr table. Each row becomes a rule, in the order of the file, and its note the comment above it.
// A published list of networks is CSV with one column, apart from its comments.
func loadNetworks(r io.Reader, opts csvtable.Options) (File, error) {
	const copies = 6 // The text is held with its line ends, with plain ones and without comments, and buffers grow by doubling.
	decoded, err := charset.Decode(opts.Memory.Reader(r, copies), opts.Encoding)
	if err != nil {
		return File{}, err
	}
	text, err := io.ReadAll(decoded)
	if err != nil {
		return File{}, err
	}
	opts.Encoding = ""
	// A comment would otherwise hide the rest of a file whose lines end with CR.
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	if _, isList := firstBareNetwork(text); isList && opts.Value != "" && opts.Columns == nil {
		text = withoutListComments(text)
	}

	rules := &ruleWriter{
		found:  &dict.Diagnostics{Lenient: opts.Lenient},
		input:  opts.Memory.NewInput(),
		firsts: map[netip.Prefix]firstRule{},
	}
	report, err := csvtable.Read(bytes.NewReader(text), opts, rules.found, rules.add)
	if err != nil {
		return File{}, err
	}
	if rules.refusal != nil {
		return File{}, rules.refusal
	}
	problems, err := rules.found.Result()
	switch {
	case err != nil:
		return File{Problems: problems}, err
	case len(rules.firsts) == 0 && len(problems) > 0:
		return File{}, &dict.FormatError{Line: problems[0].Line, Cause: "no row of the file is usable: " + problems[0].Text}
	case len(rules.firsts) > 0 && report.HasDefaultValue:
		return File{}, missingResult(0) // The default, OK, would turn a blocklist into its opposite.
	}

	content, _, err := pattern.Load(&rules.text, dict.TypeCIDR, dict.SourceOptions{Verbatim: true, Memory: opts.Memory})
	if err != nil {
		return File{}, err
	}
	return File{Content: content, Problems: problems, Summary: report.Summary()}, nil
}

// A ruleWriter turns rows into the text of a cidr table.
type ruleWriter struct {
	found   *dict.Diagnostics
	text    bytes.Buffer
	firsts  map[netip.Prefix]firstRule
	input   budget.Input
	refusal error // of the memory budget
}

// A firstRule is what a repetition of a network must agree with.
type firstRule struct {
	line   int
	result string
}

func (w *ruleWriter) add(row csvtable.Row) {
	if w.refusal == nil {
		// Each rule repeats the option "value", so the rules may be much larger than the file.
		w.refusal = w.input.AddEntry(row.Key, row.Value)
	}
	if w.refusal != nil {
		return
	}
	if err := w.write(row); err != nil {
		w.found.Warn(row.Line, "%v", err)
	}
}

func (w *ruleWriter) write(row csvtable.Row) error {
	network, err := pattern.ParseNetwork(string(row.Key))
	if err != nil {
		return err
	}
	key := pattern.AppendNetwork(nil, network)
	if err := pattern.CheckResult(key, row.Value); err != nil {
		return err
	}
	if row.Expires != "" && !strings.EqualFold(row.Expires, "never") {
		return errors.New("an import cannot add a temporary rule: put that network with its expiry instead")
	}

	first, isRepeated := w.firsts[network]
	if isRepeated && first.result != string(row.Value) {
		return fmt.Errorf("network %s has a different value on line %d", key, first.line)
	}
	if isRepeated {
		return nil
	}
	w.firsts[network] = firstRule{line: row.Line, result: string(row.Value)}
	if note := dict.CleanNote(row.Note); note != "" {
		fmt.Fprintf(&w.text, "# %s\n", note)
	}
	fmt.Fprintf(&w.text, "%s\n", pattern.NetworkLine(key, row.Value))
	return nil
}

package ops

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables"
)

var errOldPreview error = Errorf(Changed, "nothing was saved: somebody has made a change since your preview. Here is a new one")

var errOldRules error = Errorf(Changed, "nothing was saved: somebody has changed the rules since you opened them. "+
	"Your version would undo that change, as shown below")

// An importForm is the form for an import, with its preview.
type importForm struct {
	tableFacts
	Text    string
	Replace bool   // the text is the whole table
	Shown   string // digest of the rules from which Text was made

	Result                  *tables.ImportResult // nil if there is no preview
	Removed, Changed, Added difference
	Doubts                  []string // about the first lines that do not fit the table's purpose
	Seen                    string   // digest of the table that the preview refers to, or noDigest
}

// noDigest stands for the digest of a table that does not exist.
const noDigest = "none"

// Overtaken reports whether the preview would overwrite other rules than those that the editor has shown.
func (f *importForm) Overtaken() bool {
	return f.Rules && f.Shown != f.Seen && f.Result != nil && f.Result.Added+f.Result.Changed+f.Result.Removed > 0
}

func (f *importForm) page() page {
	if f.Rules {
		return page{"import", "Change the rules", f}
	}
	return page{"import", "Import", f}
}

func (s *Server) showImport(c *call) (any, error) {
	f := &importForm{tableFacts: s.tableFacts(c)}
	if t, _ := f.usage.state.Table(c.table); f.Rules {
		if f.Text, f.Shown = string(pattern.Text(t.All())), t.Digest().String(); !utf8.ValidString(f.Text) {
			return nil, formError("These rules are not UTF-8, so a browser would damage them. " +
				"Ask the person who runs the relays to change them.")
		}
	}
	return f.page(), nil
}

// importText shows what an import would change, or imports if the form is that of the preview.
func (s *Server) importText(c *call) (any, error) {
	f := &importForm{tableFacts: s.tableFacts(c), Text: strings.ReplaceAll(c.Form.Get("text"), "\r\n", "\n")}
	f.Replace, f.Shown = f.Rules || c.field("mode") == "replace", c.field("shown")
	if !utf8.ValidString(f.Text) {
		if f.Text = ""; c.MultipartForm != nil && isUTF8(c.MultipartForm.Value) {
			f.Text = strings.Join(c.MultipartForm.Value["text"], "") // what was typed, without the file
		}
		return f.page(), errNotUTF8
	}
	opts := tables.ImportOptions{Type: c.node.TypeOf(c.table, ""), Merge: !f.Replace}
	content, warnings, err := pattern.Load(strings.NewReader(f.Text), opts.Type,
		dict.SourceOptions{NoUTF8: c.node.SettingsOf(c.table).NoUTF8})
	if err = cmp.Or(err, s.Sources.CheckWrite(c.table, false)); err != nil {
		return f.page(), err
	}
	for _, w := range warnings[:min(len(warnings), maxDoubts)] {
		f.Doubts = append(f.Doubts, withoutShell(w.String()))
	}
	opts.MayBeEmpty = !content.IsBlank()
	preview := func() error { return f.preview(c, opts, content) }
	if c.field("seen") == "" {
		return f.page(), s.withMajority(c, preview)
	}
	var result tables.ImportResult
	err = s.withMajority(c, func() (err error) {
		opts := opts
		opts.Force, opts.Accept = c.field("force") != "", func(now string) bool { return cmp.Or(now, noDigest) == c.field("seen") }
		result, err = c.node.Import(c.Context(), c.table, opts, content.All())
		logImport(s.Logger, c.table, opts, result, err)
		return err
	})
	if hasKind(err, Changed) {
		err = cmp.Or(s.withMajority(c, preview), errOldPreview)
	}
	if err != nil {
		return f.page(), err
	}
	return redirect(fmt.Sprintf("/tables/%s?done=%d", c.table, result.Version)), nil
}

const maxDoubts = 10

// preview adds the preview to the form. It takes the digest first, so a change during the preview makes the import fail.
func (f *importForm) preview(c *call, opts tables.ImportOptions, content dict.Content) error {
	opts.DryRun, opts.Accept = true, func(now string) bool {
		f.Seen = cmp.Or(now, noDigest)
		return true
	}
	result, err := c.node.Import(c.Context(), c.table, opts, content.All())
	if err != nil {
		return err
	}
	all := func(yield func(fsm.Change) bool) { // a merge need not read the whole table
		for key, value := range content.All() {
			old := c.valueNow(c.table, key)
			if (old == nil || !bytes.Equal(old, value)) && !yield(fsm.Change{Key: key, Old: old, New: value}) {
				return
			}
		}
	}
	if f.Replace {
		if all, err = c.node.Diff(c.Context(), c.table, content.All()); err != nil {
			return err
		}
	}
	for change := range all {
		list := &f.Changed
		if change.New == nil {
			list = &f.Removed
		} else if change.Old == nil {
			list = &f.Added
		}
		if list.add(c.node, c.table, change, maxShown); change.New == nil || len(f.Doubts) == maxDoubts {
			continue
		}
		if err := f.usage.checkEntry(f.Purpose, change); err != nil {
			f.Doubts = append(f.Doubts, fmt.Sprintf("%.100s: %v", change.Key, err))
		}
	}
	if f.Result = &result; f.Overtaken() {
		return errOldRules
	}
	return nil
}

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

// An importForm is the form for an import, with its preview.
type importForm struct {
	tableFacts
	Text    string
	Replace bool // the text is the whole table

	Result                  *tables.ImportResult // nil if there is no preview
	Removed, Changed, Added difference
	Doubts                  []string // about the first lines that do not fit the table's purpose
	Seen                    string   // digest of the table that the preview refers to, or noDigest
}

// noDigest stands for the digest of a table that does not exist.
const noDigest = "none"

func (f *importForm) page() page {
	if f.Rules {
		return page{"import", "Change the rules", f}
	}
	return page{"import", "Import", f}
}

func (s *Server) showImport(c *call) (any, error) {
	f := &importForm{tableFacts: s.tableFacts(c)}
	if t, _ := f.usage.state.Table(c.table); f.Rules {
		if text := pattern.Text(t.All()); utf8.Valid(text) {
			f.Text = string(text)
		}
	}
	return f.page(), nil
}

// importText shows what an import would change, or imports if the form is that of the preview.
func (s *Server) importText(c *call) (any, error) {
	f := &importForm{tableFacts: s.tableFacts(c), Text: strings.ReplaceAll(c.Form.Get("text"), "\r\n", "\n")}
	f.Replace = f.Rules || c.field("mode") == "replace"
	if !utf8.ValidString(f.Text) { // the browser would change it on its way through the preview
		return f.page(), formError("The text is not UTF-8. Save the file as UTF-8, empty the field, and choose the file again.")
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
	f.Result = &result
	return nil
}

package console

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// An import takes two requests. The first shows a preview, and records the digest of the table that it was computed
// for. The second carries that digest, and imports only if the table still has it.

const (
	// maxDoubts limits the remarks about single lines in a preview.
	maxDoubts = 10

	// missingTableDigest stands in for the digest of a table that does not exist.
	missingTableDigest = "none"
)

var (
	errOutdatedPreview = api.Errorf(api.Changed, "nothing was saved: the table has changed since your preview. Review the new preview below")

	errOutdatedRules = api.Errorf(api.Changed, "nothing was saved: somebody has changed the rules since you opened them. "+
		"Your version would undo that change, as shown below")
)

// importPage is the import form with its preview. For a pattern table, it is the editor for the rules.
type importPage struct {
	tableContext
	Text    string
	Replace bool   // the text replaces the table instead of being merged into it
	Shown   string // digest of the rules with which the editor was opened

	// The remaining fields are the preview.
	Result  *tables.ImportResult // nil if there is no preview
	Seen    string               // digest of the table that the preview was computed for
	Removed difference
	Changed difference
	Added   difference
	Refusal string   // why the import needs a confirmation; may be empty
	Doubts  []string // about the first lines that do not seem to suit the table
}

func (*importPage) template() string { return "import" }

func (p *importPage) title() string {
	if p.Rules {
		return "Edit rules"
	}
	return "Import"
}

// Overtaken reports whether saving would overwrite rules that somebody else has changed since the editor was opened.
func (p *importPage) Overtaken() bool {
	return p.Rules && p.Shown != p.Seen && p.Result != nil && p.Result.Modified() > 0
}

// InputDigest identifies the text and the mode. A browser turns every kind of line end into its own.
func (p *importPage) InputDigest() string {
	return inputDigest(strings.ReplaceAll(p.Text, "\r", "\n"), strconv.FormatBool(p.Replace))
}

// showImportForm shows an empty import form, or the editor with the current rules.
func showImportForm(r *request) (response, error) {
	page := &importPage{tableContext: newTableContext(r)}
	if !page.Rules {
		return show(page), nil
	}

	table, err := r.Session.Table(r.Table)
	if err != nil {
		return response{}, err
	}
	var rules strings.Builder
	if err := table.WriteText(r.Session.Memory().Buffer(&rules)); err != nil {
		return response{}, err
	}
	if !utf8.ValidString(rules.String()) {
		return response{}, formError("These rules are not UTF-8, so a browser would corrupt them. Ask your mail administrator to change them.")
	}
	page.Text = rules.String()
	page.Shown = table.Info.Digest
	return show(page), nil
}

// importText shows the preview for an import form, or carries out the import if the form comes from a preview.
func importText(r *request) (response, error) {
	page := &importPage{
		tableContext: newTableContext(r),
		Text:         strings.ReplaceAll(r.Form.Get("text"), "\r\n", "\n"),
		Shown:        r.field("shown"),
	}
	page.Replace = page.Rules || r.field("mode") == "replace"
	if !utf8.ValidString(page.Text) {
		page.Text = typedText(r)
		return show(page), errNotUTF8
	}

	if !r.confirmsPreview() {
		return show(page), page.addPreview(r)
	}
	if r.editedSincePreview(page.InputDigest()) {
		return page.previewAgain(r, errEditedInput)
	}
	previewedDigest := r.field("seen")
	result, _, err := page.submit(r, tables.ImportOptions{
		Force:  r.checked("force"),
		Accept: func(digest string) bool { return cmp.Or(digest, missingTableDigest) == previewedDigest },
	})
	if api.HasKind(err, api.Changed) {
		return page.previewAgain(r, errOutdatedPreview)
	}
	if err != nil {
		return show(page), err
	}
	return redirectTo(fmt.Sprintf("/tables/%s?done=%d", r.Table, result.Import.Version)), nil
}

// previewAgain shows a new preview, with the reason why the previous one was not saved.
func (p *importPage) previewAgain(r *request, reason error) (response, error) {
	if err := p.addPreview(r); err != nil {
		return show(p), err
	}
	return show(p), reason
}

// typedText returns what was typed into the text field, without an uploaded file. It returns "" if that is not UTF-8.
func typedText(r *request) string {
	if r.MultipartForm == nil || !isValidUTF8(r.MultipartForm.Value) {
		return ""
	}
	return strings.Join(r.MultipartForm.Value["text"], "")
}

// submit parses the page's text and imports it with the given options.
func (p *importPage) submit(r *request, opts tables.ImportOptions) (service.Result, service.Text, error) {
	opts.Merge = !p.Replace
	importRequest := service.ImportRequest{Table: r.Table, Options: opts}

	var text service.Text
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		var err error
		text, err = r.Session.ParseText(ctx, importRequest, strings.NewReader(p.Text))
		if err != nil {
			return service.Result{}, err
		}
		return r.Session.ImportText(ctx, importRequest, text)
	})
	return result, text, err
}

// addPreview fills in the preview from a dry run.
func (p *importPage) addPreview(r *request) error {
	result, text, err := p.submit(r, tables.ImportOptions{
		DryRun: true,
		Accept: func(digest string) bool {
			p.Seen = cmp.Or(digest, missingTableDigest)
			return true
		},
	})
	if err != nil {
		return err
	}

	p.Result = &result.Import
	if result.Refusal != nil {
		p.Refusal = explainError(result.Refusal, true)
	}
	for _, problem := range text.Problems[:min(len(text.Problems), maxDoubts)] {
		p.Doubts = append(p.Doubts, problem.String())
	}
	for _, change := range result.Preview {
		p.addChange(r, change)
	}
	if p.Overtaken() {
		return errOutdatedRules
	}
	return nil
}

// addChange adds one changed entry to the preview.
func (p *importPage) addChange(r *request, change fsm.Change) {
	switch {
	case change.New == nil:
		p.Removed.add(r, r.Table, change, previewSize)
		return
	case change.Old == nil:
		p.Added.add(r, r.Table, change, previewSize)
	default:
		p.Changed.add(r, r.Table, change, previewSize)
	}

	if len(p.Doubts) == maxDoubts {
		return
	}
	if err := p.checkPlausible(change); err != nil {
		p.Doubts = append(p.Doubts, fmt.Sprintf("%.100s: %v", change.Key, err))
	}
}

package console

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// importPage is the import form with its preview. For a pattern table, it is the editor for the rules.
type importPage struct {
	tableContext
	importPreview

	Text    string
	Replace bool   // the text replaces the table instead of being merged into it
	Shown   string // digest of the rules with which the editor was opened

	// KeepsNewer leaves the entries as they are that somebody has changed since the table was downloaded.
	KeepsNewer bool

	Format  tablefile.Format // Auto until there is a text
	Columns *columnChoice    // nil unless the format is CSV, and the table has fixed keys
	Value   string           // for a cidr table: the result of all networks, if the text is a list of them
}

func (*importPage) template() string { return "import" }

func (p *importPage) title() string {
	if p.Rules {
		return "Edit rules"
	}
	return "Import"
}

// ShowsColumnControls reports whether the columns of a CSV file may have been misread, so that the controls for them are unfolded.
func (p *importPage) ShowsColumnControls() bool {
	return p.Result == nil || p.hasDoubtfulEntries
}

// inputDigest identifies everything that the person can edit. A browser turns every kind of line end into its own.
func (p *importPage) inputDigest() string {
	text := strings.ReplaceAll(p.Text, "\r", "\n")
	options := fmt.Sprint(p.Replace, p.KeepsNewer, p.Format, p.Value)
	if p.Columns != nil {
		options += fmt.Sprint(p.Columns.Fields, p.Columns.Header, p.Columns.Duplicates, p.Columns.Dates, p.Columns.Value)
	}
	return inputDigest(text, options)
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
	text := table.Text()
	text.Has = func([]byte) bool { return false } // In a pattern table, that leaves out the temporary rules.
	if err := text.Write(r.Session.Memory().Buffer(&rules)); err != nil {
		return response{}, err
	}
	if !utf8.ValidString(rules.String()) {
		return response{}, wording.FormError(
			"These rules are not UTF-8, so a browser would corrupt them. Ask your mail administrator to change them.")
	}
	page.Text = rules.String()
	page.Shown = table.PermanentDigest()
	return show(page), nil
}

// importText shows the preview for an import form, or carries out the import if the form comes from a preview.
func importText(r *request) (response, error) {
	page := &importPage{
		tableContext: newTableContext(r),
		Text:         strings.ReplaceAll(r.Form.Get("text"), "\r\n", "\n"),
		Shown:        r.field("shown"),
		Value:        r.field("value"),
		KeepsNewer:   r.checked("keep") || r.field("preview") == "keep",
	}
	page.Replace = page.Rules || r.field("mode") == "replace"
	if r.uploadErr != nil {
		page.Text = typedText(r)
		return show(page), r.uploadErr
	}
	if !utf8.ValidString(page.Text) {
		page.Text = typedText(r)
		return show(page), wording.ErrNotUTF8
	}
	page.Text = r.corrected(page.Text)
	page.Format = formatOf(r, page)
	if page.Format == tablefile.CSV && !page.Rules {
		page.Columns = chooseColumns(r, page.Text)
	}
	return previewOrCommit(r, page)
}

// typedText returns what was typed into the text field, without an uploaded file. It returns "" if that is not UTF-8.
func typedText(r *request) string {
	if r.MultipartForm == nil || !isValidUTF8(r.MultipartForm.Value) {
		return ""
	}
	return strings.Join(r.MultipartForm.Value["text"], "")
}

// formatOf returns the format that the name of an uploaded file, the form, or else the text itself indicates.
func formatOf(r *request, page *importPage) tablefile.Format {
	chosen := tablefile.Format(r.field("format"))
	switch {
	case page.Rules && page.Value != "":
		return tablefile.CSV
	case page.Rules:
		return tablefile.Text
	case tablefile.Options{}.IsCSV(r.uploadName):
		return tablefile.CSV
	case chosen == tablefile.Text || chosen == tablefile.CSV:
		return chosen
	case isCSV(page.Text):
		return tablefile.CSV
	default:
		return tablefile.Text
	}
}

// submit parses the page's text and imports it. seen is empty for a dry run.
func (p *importPage) submit(r *request, opts tables.ImportOptions, seen string) (service.Result, service.Text, error) {
	opts.Merge = !p.Replace
	request := service.ImportRequest{
		Table:        r.Table,
		Options:      opts,
		Format:       tablefile.Options{Format: p.Format},
		WriteOptions: service.WriteOptions{DryRun: seen == "", SkipEffects: true, If: tables.IfPreview(seen)},
	}
	if p.Columns != nil {
		request.Format.CSV = p.Columns.options
	}
	if p.Rules {
		request.IsEdit = true
		request.Format.CSV.Value = p.Value
	}

	var text service.Text
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		var err error
		text, err = r.Session.ParseText(ctx, request, strings.NewReader(p.Text))
		if err != nil {
			return service.Result{}, err
		}
		return r.Session.ImportText(ctx, request, text)
	})
	if err != nil {
		return result, text, p.withAdvice(err)
	}
	return result, text, nil
}

// formAdvice says which part of the form stands for an option of the reader.
var formAdvice = map[string]string{
	"duplicates": "If each row has one member of a group, choose “Join their recipients” below.",
	"dates":      "Choose the order of dates below.",
	"value":      "Enter the result for all networks below.",
}

// withAdvice adds to an error about the text what the person can change in this form.
func (p *importPage) withAdvice(err error) error {
	failure := api.Classify(err)
	advice := ""
	if failure.Reason == api.ReasonFileFormat {
		advice = formAdvice[failure.Subject.Format.Remedies[0].Option]
	}
	switch {
	case advice != "":
	case p.Rules && failure.Reason == api.ReasonFileFormat:
		advice = "Enter one rule per line: the pattern, a space and the result."
	case p.Columns != nil && failure.Reason == api.ReasonFileFormat:
		advice = "Choose the columns or the format below."
	case p.Columns != nil && failure.Reason == api.ReasonInvalidText:
		advice = "Correct the text, or choose other columns."
	default:
		return err
	}
	return wording.FormError(wording.Sentence(failure.Text) + " " + advice)
}

func (p *importPage) commit(r *request) (response, error) {
	// A tick counts only for the warning that the preview has shown.
	result, _, err := p.submit(r, tables.ImportOptions{Force: p.needsForce, Keep: p.keptKeys}, p.Seen)
	if err != nil {
		return response{}, err
	}
	forgetDownload(r)
	return redirectTo(fmt.Sprintf("/tables/%s?done=%d", r.Table, result.Import.Version)), nil
}

package console

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/internal/server/console/upload"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// sampleRows is the number of rows in the preview of the columns.
const sampleRows = 5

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
	Columns *columnChoice    // nil unless the format is CSV
}

// A columnChoice shows the first rows of a CSV file, and lets the person say what each column is.
type columnChoice struct {
	Titles []string   // one for each column
	Rows   [][]string // each has a cell for each column
	Fields []columnField
	Header string // the value of the field "header": "", "1" or "none"
	Layout string // identifies the file for which the columns were chosen

	options csvtable.Options
}

// A columnField is the choice of the column for key, value, note or expires.
type columnField struct {
	Name   string // of the form field
	Label  string
	Column int // counted from 1; 0 means none
}

func (*importPage) template() string { return "import" }

func (p *importPage) title() string {
	if p.Rules {
		return "Edit rules"
	}
	return "Import"
}

// inputDigest identifies everything that the person can edit. A browser turns every kind of line end into its own.
func (p *importPage) inputDigest() string {
	text := strings.ReplaceAll(p.Text, "\r", "\n")
	options := fmt.Sprint(p.Replace, p.KeepsNewer, p.Format)
	if p.Columns != nil {
		options += fmt.Sprint(p.Columns.Fields, p.Columns.Header)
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
	if page.Format == tablefile.CSV {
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
	case page.Rules:
		return tablefile.Text
	case tablefile.Options{}.IsCSV(r.uploadName):
		return tablefile.CSV
	case chosen == tablefile.Text || chosen == tablefile.CSV:
		return chosen
	case upload.IsCSV(page.Text):
		return tablefile.CSV
	default:
		return tablefile.Text
	}
}

// chooseColumns returns the columns that the form has chosen for this text, or else those that the reader infers.
func chooseColumns(r *request, text string) *columnChoice {
	firstLine, _, _ := strings.Cut(strings.ReplaceAll(text, "\r", "\n"), "\n")
	choice := &columnChoice{Layout: inputDigest(firstLine)}
	isChosen := r.field("layout") == choice.Layout
	if isChosen && choice.options.Set("header", r.field("header")) == nil {
		choice.Header = r.field("header")
	}
	sample := csvtable.Inspect([]byte(text), choice.options)
	choice.addSample(sample)

	var numbers []string
	isInferred := true
	for i, label := range []string{"Key", "Value", "Note", "Expires"} {
		field := columnField{Name: "column_" + strings.ToLower(label), Label: label, Column: sample.Columns[i]}
		if isChosen {
			field.Column = int(min(r.number(field.Name), uint64(len(choice.Titles))))
		}
		isInferred = isInferred && field.Column == sample.Columns[i]
		choice.Fields = append(choice.Fields, field)
		numbers = append(numbers, strings.TrimPrefix(strconv.Itoa(field.Column), "0"))
	}
	// The reader checks the rows more strictly for a layout that it has inferred itself.
	if !isInferred && numbers[0] != "" {
		choice.options.Columns = numbers
	}
	return choice
}

// addSample sets Titles and Rows.
func (c *columnChoice) addSample(sample csvtable.Sample) {
	rows := sample.Rows[:min(len(sample.Rows), sampleRows)]
	width := len(sample.Header)
	for _, row := range rows {
		width = max(width, len(row))
	}
	for column := range width {
		title := fmt.Sprint("Column ", column+1)
		if column < len(sample.Header) && sample.Header[column] != "" {
			title = shorten(sample.Header[column])
		}
		c.Titles = append(c.Titles, title)
	}
	for _, row := range rows {
		cells := make([]string, width)
		for column, cell := range row {
			cells[column] = shorten(cell)
		}
		c.Rows = append(c.Rows, cells)
	}
}

// Use returns what a column, counted from 0, is imported as, or "" if it is ignored.
func (c *columnChoice) Use(column int) string {
	i := slices.IndexFunc(c.Fields, func(field columnField) bool { return field.Column == column+1 })
	if i < 0 {
		return ""
	}
	return c.Fields[i].Label
}

// submit parses the page's text and imports it. seen is empty for a dry run.
func (p *importPage) submit(r *request, opts tables.ImportOptions, seen string) (service.Result, service.Text, error) {
	opts.Merge = !p.Replace
	request := service.ImportRequest{
		Table:        r.Table,
		Options:      opts,
		Format:       tablefile.Options{Format: p.Format},
		WriteOptions: service.WriteOptions{DryRun: seen == "", If: tables.IfPreview(seen)},
	}
	if p.Columns != nil {
		request.Format.CSV = p.Columns.options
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
	if p.Columns != nil && err != nil && api.Classify(err).Reason == api.ReasonFileFormat {
		err = wording.FormError(wording.Sentence(api.Classify(err).Text) + " Choose the columns or the format below.")
	}
	if p.Columns != nil && err != nil && api.Classify(err).Reason == api.ReasonInvalidText {
		err = wording.FormError(wording.Sentence(api.Classify(err).Text) + " Correct the text, or choose other columns.")
	}
	return result, text, err
}

func (p *importPage) commit(r *request, seen string) (response, error) {
	// A tick counts only for the warning that the preview has shown.
	result, _, err := p.submit(r, tables.ImportOptions{Force: p.needsForce, Keep: p.keptKeys}, seen)
	if err != nil {
		return response{}, err
	}
	forgetDownload(r)
	return redirectTo(fmt.Sprintf("/tables/%s?done=%d", r.Table, result.Import.Version)), nil
}

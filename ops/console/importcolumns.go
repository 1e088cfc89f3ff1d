package console

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict/csvtable"
)

// sampleRows is the number of rows in the preview of the columns.
const sampleRows = 5

// A columnChoice shows the first rows of a CSV file, and lets the person say what each column is.
type columnChoice struct {
	Titles []string   // one for each column
	Rows   [][]string // each has a cell for each column
	Fields []columnField
	Layout string // identifies the file for which the columns were chosen

	// These are the values of the form fields, which are those of the reader's options. They are empty by default.
	Header     string
	Duplicates string
	Dates      string
	Value      string

	options csvtable.Options
}

// A columnField is the choice of the columns for key, value, note or expires. Columns are counted from 1.
type columnField struct {
	Name   string // of the form field for Column
	Label  string
	Column int // 0 means none

	MoreName string // of the checkboxes for More; empty if the field has only one column
	More     []int
}

// newColumnFields returns the fields with the columns that the reader has inferred.
func newColumnFields(sample csvtable.Sample) []columnField {
	return []columnField{
		{Name: "column_key", Label: "Key", Column: sample.Columns[0], MoreName: "more_keys"},
		{Name: "column_value", Label: "Value", Column: sample.Columns[1], MoreName: "more_values"},
		{Name: "column_note", Label: "Note", Column: sample.Columns[2]},
		{Name: "column_expires", Label: "Expires", Column: sample.Columns[3]},
	}
}

// read takes the choice from the form of a file with that many columns.
func (f *columnField) read(r *request, width int) {
	f.Column = int(min(r.number(f.Name), uint64(width)))
	if f.MoreName == "" {
		return
	}
	for _, text := range r.Form[f.MoreName] {
		column, err := strconv.Atoi(text)
		if err == nil && column >= 1 && column <= width && !f.Has(column-1) {
			f.More = append(f.More, column)
		}
	}
}

// Has reports whether a column, counted from 0, belongs to the field.
func (f columnField) Has(column int) bool {
	return f.Column == column+1 || f.HasMore(column)
}

// HasMore reports whether a column, counted from 0, is one of More.
func (f columnField) HasMore(column int) bool {
	return slices.Contains(f.More, column+1)
}

// selection returns the field as an element of csvtable.Options.Columns.
func (f columnField) selection() string {
	var numbers []string
	for _, column := range append([]int{f.Column}, f.More...) {
		if column > 0 {
			numbers = append(numbers, strconv.Itoa(column))
		}
	}
	return strings.Join(numbers, "+")
}

// chooseColumns returns the columns that the form has chosen for this text, or else those that the reader infers.
func chooseColumns(r *request, text string) *columnChoice {
	firstLine, _, _ := strings.Cut(strings.ReplaceAll(text, "\r", "\n"), "\n")
	choice := &columnChoice{Layout: inputDigest(firstLine)}
	isChosen := r.field("layout") == choice.Layout
	if isChosen {
		choice.Header = choice.readOption(r, "header")
		choice.Duplicates = choice.readOption(r, "duplicates")
		choice.Dates = choice.readOption(r, "dates")
		choice.Value = choice.readOption(r, "value")
	}
	sample := csvtable.Inspect([]byte(text), choice.options)
	choice.addSample(sample)
	choice.Fields = newColumnFields(sample)
	if !isChosen {
		return choice
	}

	var selections []string
	isInferred := true
	for i := range choice.Fields {
		field := &choice.Fields[i]
		field.read(r, len(choice.Titles))
		isInferred = isInferred && field.Column == sample.Columns[i] && field.More == nil
		selections = append(selections, field.selection())
	}
	// The reader checks the rows more strictly for a layout that it has inferred itself.
	if !isInferred && selections[0] != "" {
		choice.options.Columns = selections
	}
	return choice
}

// readOption sets an option of the reader from the form, and returns its value. That is "" if the form has no valid one.
func (c *columnChoice) readOption(r *request, name string) string {
	if err := c.options.Set(name, r.field(name)); err != nil {
		return ""
	}
	return r.field(name)
}

func (c *columnChoice) addSample(sample csvtable.Sample) {
	width := len(sample.Header)
	for _, row := range sample.Rows {
		width = max(width, len(row))
	}
	for column := range width {
		title := fmt.Sprint("Column ", column+1)
		if column < len(sample.Header) && sample.Header[column] != "" {
			title = shorten(sample.Header[column])
		}
		c.Titles = append(c.Titles, title)
	}
	for _, row := range sample.Rows[:min(len(sample.Rows), sampleRows)] {
		cells := make([]string, width)
		for column, cell := range row {
			cells[column] = shorten(cell)
		}
		c.Rows = append(c.Rows, cells)
	}
}

// Use returns what a column, counted from 0, is imported as, or "" if it is ignored.
func (c *columnChoice) Use(column int) string {
	i := slices.IndexFunc(c.Fields, func(field columnField) bool { return field.Has(column) })
	if i < 0 {
		return ""
	}
	return c.Fields[i].Label
}

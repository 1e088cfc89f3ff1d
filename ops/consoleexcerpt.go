package ops

import (
	"regexp"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// listPart matches the text between two commas or line breaks. Commas in quotes and comments do not count.
var listPart = regexp.MustCompile(`("(\\.|[^"\\\n])*"|\([^)\n]*\)|\\.|[^,\n])+`)

// recipientsOf divides a list of recipients. Joined by commas, the parts mean the same to Postfix.
func recipientsOf(value string) (list []string) {
	words := strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(",; \t\r\n", r) })
	if !strings.ContainsAny(value, `"(<|:\`) && strings.Count(value, "@") == len(words) { // blanks divide only plain addresses
		return words
	}
	for _, part := range listPart.FindAllString(value, -1) {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}

// partsOf returns the recipients of a value that is a list of them, or else the whole value.
func partsOf(value string) []string {
	if dict.IsActionOrTransport(value) || strings.HasPrefix(value, "/") || strings.HasPrefix(value, "#") { // also rules
		return []string{value}
	}
	return recipientsOf(value)
}

// An excerpt is a value in a list of entries: its first parts, and the parts that matter there.
type excerpt struct {
	Parts []excerptPart
	More  int // parts that are left out
}

type excerptPart struct {
	Text    string
	Matters bool
}

func newExcerpt(value string, matters func(part string) bool) *excerpt {
	const first, maxLength = 4, 500
	e := &excerpt{}
	for i, part := range partsOf(value) {
		p := excerptPart{part, matters(part)}
		if i >= first && !p.Matters || len(e.Parts) == pageSize {
			e.More++
			continue
		}
		if len(part) > maxLength {
			p.Text = strings.ToValidUTF8(part[:maxLength], "") + "…"
		}
		e.Parts = append(e.Parts, p)
	}
	return e
}

func searchExcerpt(value, search string) *excerpt {
	search = strings.ToLower(search)
	return newExcerpt(value, func(part string) bool { return search != "" && strings.Contains(strings.ToLower(part), search) })
}

// changeExcerpt returns the excerpt with the parts that other lacks. It returns nil for nil, which stands for no entry.
func changeExcerpt(value, other []byte) *excerpt {
	if value == nil {
		return nil
	}
	has := map[string]bool{}
	for _, part := range partsOf(string(other)) {
		has[part] = true
	}
	return newExcerpt(string(value), func(part string) bool { return !has[part] })
}

// A difference lists changes of entries.
type difference struct {
	Rows []differenceRow
	More int  // changes that are left out
	Cut  bool // more changes are left out, which were not counted
}

type differenceRow struct {
	Table, Key    string
	Line          int // of a rule; 0 for an entry
	Before, After *excerpt
}

// add adds a change, or only counts it if d has limit rows.
func (d *difference) add(n tables.Node, table string, c fsm.Change, limit int) {
	if len(d.Rows) >= limit {
		d.More++
		return
	}
	row := differenceRow{Table: table, Key: string(c.Key), Before: changeExcerpt(c.Old, c.New), After: changeExcerpt(c.New, c.Old)}
	if dict.IsPattern(n.TypeOf(table, "")) {
		row.Line, _ = strconv.Atoi(row.Key)
	}
	d.Rows = append(d.Rows, row)
}

package source

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// FromQuery returns a source for all entries of a Postfix table, whose file is at path. It derives the query for all entries
// from the file's query for one key. The source refers to a copy of the file that has both queries; the caller must write Text to
// copyPath.
func FromQuery(kind, path, copyPath string) (Source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Source{}, err
	}
	f, err := parseFile(kind, path, text)
	if err != nil {
		return Source{}, err
	}
	if err := f.checkFormat(); err != nil {
		return Source{}, err
	}

	settings, err := f.deriveDumpSettings()
	if err != nil {
		return Source{}, fmt.Errorf("%s cannot be turned into a query for all entries: %w; write a copy with %s to %s: "+
			"see SOURCES in postraft.cf(5)", path, err, dumpSetting(kind), copyPath)
	}
	return Source{
		kind: kind,
		what: copyPath,
		Text: strings.TrimRight(string(text), "\n") + "\n" + settings + "\n",
	}, nil
}

// deriveDumpSettings returns the lines that a copy of the file needs to select all entries.
func (f *file) deriveDumpSettings() (string, error) {
	if f.kind == kindLDAP {
		return deriveDumpFilter(f.queryFilter())
	}
	if f.settings["domain"] != "" {
		return "", errors.New("domain limits the keys")
	}
	query, err := f.lookupQuery()
	if err != nil {
		return "", err
	}
	dump, err := deriveDumpQuery(query)
	if err != nil {
		return "", err
	}
	return "dump_query = " + dump, nil
}

// queryFilter returns the LDAP filter with which Postfix looks up a key.
func (f *file) queryFilter() string {
	return cmp.Or(f.settings["query_filter"], "(mailacceptinggeneralid=%s)")
}

// lookupQuery returns the SQL query with which Postfix looks up a key.
func (f *file) lookupQuery() (string, error) {
	s := f.settings
	switch {
	case s["query"] != "":
		return s["query"], nil
	case f.kind == kindPgSQL && s["select_function"] != "":
		return "", errors.New("select_function takes one key")
	case s["select_field"] == "" || s["table"] == "" || s["where_field"] == "":
		return "", errors.New("it has neither query, nor all of select_field, table and where_field")
	}
	// See OBSOLETE QUERY INTERFACE in mysql_table(5).
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s = '%%s' %s",
		s["select_field"], s["table"], s["where_field"], s["additional_conditions"]), nil
}

var (
	// placeholder matches what Postfix expands in a query; see mysql_table(5).
	placeholder = regexp.MustCompile(`%.`)

	// keyComparison matches the condition on the key, with the keyword before it and an AND after it.
	keyComparison = regexp.MustCompile("(?i)\\b(where|and)\\s+([\\w.\"`]+)\\s*=\\s*(?:'%s'|\"%s\")\\s*(and\\b)?")

	selectKeyword = regexp.MustCompile(`(?i)^select\s+(distinct\s+)?`)

	// unsafeForDump matches SQL that would change its meaning in a query for all keys. In a condition, || is MySQL's OR.
	unsafeForDump = regexp.MustCompile(`(?is).\bselect\b|\bwhere\b.*\|\||` +
		`\b(or|union|intersect|except|limit|fetch|top|group|having|count|min|max|group_concat|string_agg)\b`)

	orderByKeyword = regexp.MustCompile(`(?i)\border\s+by\b`)

	// columnPosition matches an item of ORDER BY that is the number of a result column.
	columnPosition = regexp.MustCompile(`(?i)^(\s*)(\d+)(\s*|\s*;.*|\s+(?:asc|desc|nulls|using)\b.*)$`)
)

// checkWholeKey returns an error if a query uses a part of the key. The keys of such a query cannot be listed.
func checkWholeKey(query string) error {
	for _, match := range placeholder.FindAllString(query, -1) {
		if match != "%%" && match != "%s" && match != "%S" {
			return fmt.Errorf("its query has %s, a part of the key", match)
		}
	}
	return nil
}

// deriveDumpQuery returns a query for the rows that an SQL query returns for all keys. It turns the first of these into the
// second:
//
//	SELECT goto FROM alias WHERE address = '%s' AND active = 1
//	SELECT address, goto FROM alias WHERE active = 1
func deriveDumpQuery(query string) (string, error) {
	if err := checkWholeKey(query); err != nil {
		return "", err
	}
	uses := strings.Count(strings.ToLower(strings.ReplaceAll(query, "%%", "")), "%s")
	if uses != 1 {
		return "", fmt.Errorf("its query has %%s %d times", uses)
	}
	if word := unsafeForDump.FindString(query); word != "" {
		return "", fmt.Errorf("its query has %s", strings.Trim(word, "( \t"))
	}
	start := selectKeyword.FindString(query)
	match := keyComparison.FindStringSubmatch(query)
	if start == "" || match == nil {
		return "", errors.New("its query has no condition column = '%s'")
	}
	comparison, keyword, keyColumn, hasMore := match[0], match[1], match[2], match[3] != ""

	replacement := ""
	if hasMore {
		replacement = keyword
	}
	dump := start + keyColumn + ", " + strings.Replace(query[len(start):], comparison, replacement, 1)
	return strings.TrimSpace(strings.ReplaceAll(shiftOrderBy(dump), "%%", "%")), nil
}

// shiftOrderBy adds one to the column numbers in ORDER BY, because the key has become the first column.
func shiftOrderBy(query string) string {
	keywords := orderByKeyword.FindAllStringIndex(query, -1)
	if keywords == nil {
		return query
	}
	start := keywords[len(keywords)-1][1]

	items := strings.Split(query[start:], ",")
	depth := 0 // of the parentheses around the item; the arguments of a function are not column numbers
	for i, item := range items {
		match := columnPosition.FindStringSubmatch(item)
		if match != nil && depth == 0 {
			position, _ := strconv.Atoi(match[2]) // The server rejects a number that is too large.
			items[i] = match[1] + strconv.Itoa(position+1) + match[3]
		}
		depth += strings.Count(item, "(") - strings.Count(item, ")")
	}
	return query[:start] + strings.Join(items, ",")
}

// derivedFilterComment takes the place of dump_filter in a copy whose query_filter needs no help.
const derivedFilterComment = "# Without dump_filter, postraft lists the keys that query_filter finds."

// deriveDumpFilter returns the lines for the entries that an LDAP filter finds for all keys. It spells out a filter with a
// single condition on the key, because agents of earlier versions can then read the copy too.
func deriveDumpFilter(text string) (string, error) {
	parsed, err := parseQueryFilter(text)
	if err != nil {
		return "", err
	}
	leaves := parsed.leaves(hasKey, lacksKey)
	condition := leaves[0].key
	if len(leaves) > 1 || condition.suffix != "" || strings.TrimSpace(condition.prefix) != condition.prefix {
		return derivedFilterComment, nil
	}

	dump := parsed.render(func(*filter) string { return prefixFilter(condition.attribute, condition.prefix) })
	lines := "dump_filter = " + dump + "\nkey_attribute = " + condition.attribute
	if condition.prefix != "" {
		lines += "\nkey_prefix = " + condition.prefix
	}
	return lines, nil
}

package source

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// FromQuery returns a source for all entries of a Postfix table, whose file is at path. The file has a query for one key, from
// which FromQuery makes a query for all entries. The source is for a copy of the file with both: the caller must write Text to
// copyPath.
func FromQuery(kind, path, copyPath string) (Source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Source{}, err
	}
	f, err := parseFile(path, text)
	if err != nil {
		return Source{}, err
	}
	var lines string
	switch {
	case f.settings["domain"] != "":
		err = errors.New("domain limits the keys")
	case kind == "ldap":
		lines, err = allObjects(strictFilter(cmp.Or(f.settings["query_filter"], "(mailacceptinggeneralid=%s)")))
	case f.settings["query"] != "":
		lines, err = allRows(f.settings["query"])
	case kind == "pgsql" && f.settings["select_function"] != "":
		err = errors.New("select_function takes one key")
	case f.settings["select_field"] == "" || f.settings["table"] == "" || f.settings["where_field"] == "":
		err = errors.New("it has neither query, nor all of select_field, table and where_field")
	default: // mysql_table(5), OBSOLETE QUERY INTERFACE
		lines, err = allRows(fmt.Sprintf("SELECT %s FROM %s WHERE %s = '%%s' %s", f.settings["select_field"], f.settings["table"],
			f.settings["where_field"], f.settings["additional_conditions"]))
	}
	if err != nil {
		return Source{}, fmt.Errorf("%s does not say how to ask for all entries: %w; write a copy with %s to %s: "+
			"see source in postraft.cf(5)", path, err, servers[kind].query, copyPath)
	}
	return Source{kind, copyPath, strings.TrimRight(string(text), "\n") + "\n" + lines + "\n"}, nil
}

var (
	keyPart = regexp.MustCompile(`%.`) // see mysql_table(5), query

	// keyColumn matches the condition for the key in SQL, and keyAttribute that in an LDAP filter.
	keyColumn    = regexp.MustCompile("(?i)\\b(where|and)\\s+([\\w.\"`]+)\\s*=\\s*(?:'%s'|\"%s\")\\s*(and\\b)?")
	keyAttribute = regexp.MustCompile(`\(([\w.;-]+)=([^()%*]*)%s\)`)

	selectColumns = regexp.MustCompile(`(?i)^select\s+(distinct\s+)?`)

	// notForAllKeys matches words of SQL that have another meaning in a query for all keys. Such a query could miss keys.
	// In a condition, || is MySQL's OR.
	notForAllKeys = regexp.MustCompile(`(?is).\bselect\b|\bwhere\b.*\|\||` +
		`\b(or|union|intersect|except|limit|fetch|top|group|having|count|min|max|group_concat|string_agg)\b`)
)

// checkKey returns an error unless a query has the whole key, once.
func checkKey(query string) error {
	keys := 0
	for _, part := range keyPart.FindAllString(query, -1) {
		switch part {
		case "%%":
		case "%s":
			keys++
		default:
			return fmt.Errorf("its query has %s, a part of the key", part)
		}
	}
	if keys != 1 {
		return fmt.Errorf("its query has %%s %d times", keys)
	}
	return nil
}

// allRows returns the setting dump_query for the rows that an SQL query returns for all keys. It makes
//
//	SELECT goto FROM alias WHERE address = '%s' AND active = 1
//	SELECT address, goto FROM alias WHERE active = 1
//
// of the first line the second.
func allRows(query string) (string, error) {
	if err := checkKey(query); err != nil {
		return "", err
	}
	if word := notForAllKeys.FindString(query); word != "" {
		return "", fmt.Errorf("its query has %s", strings.Trim(word, "( \t"))
	}
	start, condition := selectColumns.FindString(query), keyColumn.FindStringSubmatch(query)
	if start == "" || condition == nil {
		return "", errors.New("its query has no condition column = '%s'")
	}
	others := ""
	if condition[3] != "" {
		others = condition[1]
	}
	query = start + condition[2] + ", " + strings.Replace(query[len(start):], condition[0], others, 1)
	return "dump_query = " + strings.TrimSpace(strings.ReplaceAll(query, "%%", "%")), nil
}

// allObjects returns the settings for the objects that an LDAP filter finds for all keys.
func allObjects(filter string) (string, error) {
	if err := checkKey(filter); err != nil {
		return "", err
	}
	condition := keyAttribute.FindStringSubmatch(filter)
	if condition == nil {
		return "", errors.New("its filter has no condition (attribute=%s)")
	}
	filter = strings.Replace(filter, "%s", "*", 1)
	lines := "dump_filter = " + strings.ReplaceAll(filter, "%%", "%") + "\nkey_attribute = " + condition[1]
	if condition[2] != "" {
		lines += "\nkey_prefix = " + condition[2]
	}
	return lines, nil
}

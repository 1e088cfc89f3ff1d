package source

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"postraft/dict/internal/database/queryshape"
)

// FromQuery returns a source for all entries of a Postfix table, whose file is at path. It derives the query for all entries
// from the file's query for one key. The source refers to a duplicate of the file that has both queries; the caller must write Text to
// duplicatePath.
func FromQuery(kind, path, duplicatePath string) (Source, error) {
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
			"see SQL AND LDAP TABLES in postraft.cf(5)", path, err, dumpSetting(kind), duplicatePath)
	}
	return Source{
		kind: kind,
		what: duplicatePath,
		Text: strings.TrimRight(string(text), "\n") + "\n" + settings + "\n",
	}, nil
}

// deriveDumpSettings returns the lines that a duplicate of the file needs to select all entries.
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
	dump, err := queryshape.DumpQuery(query, f.dialect())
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

// derivedFilterComment takes the place of dump_filter in a duplicate whose query_filter needs no help.
const derivedFilterComment = "# Without dump_filter, postraft lists the keys that query_filter finds."

// deriveDumpFilter returns the lines for the entries that an LDAP filter finds for all keys. It spells out a filter with a
// single condition on the key, because agents of earlier versions can then read the duplicate too.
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

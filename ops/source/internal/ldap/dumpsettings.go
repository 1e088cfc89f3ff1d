package ldap

// This file reads and writes the settings that describe a dump. They have two forms:
//
//	explicit   dump_filter = (mail=*)      selects the entries
//	           key_attribute = mail        has their keys
//	implicit   query_filter = (mail=%s)    Postfix's own filter, if it only compares attributes with the whole key

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/tablecf"
)

// implicitDumpComment takes the place of dump_filter in a file that has the implicit form.
const implicitDumpComment = "# Without dump_filter, postraft lists the keys that query_filter finds."

// Dump describes the dump of a file. The error says which setting the file lacks.
func (Driver) Dump(file *tablecf.File) (conn.Dump, error) {
	filter, err := filterForDump(file)
	if err != nil {
		return conn.Dump{}, err
	}

	// The nodes of a cluster compare a digest of this list, also during an upgrade. So neither its order nor its spelling may change.
	definition := []string{
		file.Get("search_base"),
		strconv.Itoa(scopeOf(file)),
		cmp.Or(file.Get("dereference"), "0"),
		strings.Join(strings.Fields(filter), " "),
		file.List("key_attribute"),
		file.Get("key_prefix"),
		fmt.Sprint(resultAttributesOf(file)),
	}
	return conn.Dump{
		IsRepeatable: true, // A search never changes a directory.
		Definition:   definition,
	}, nil
}

// filterForDump returns dump_filter for the explicit form, and query_filter for the implicit one.
func filterForDump(file *tablecf.File) (string, error) {
	if explicit := file.Get("dump_filter"); explicit != "" {
		return explicit, nil
	}
	implicit := file.Get("query_filter")
	if implicit == "" || file.Get("key_attribute") != "" {
		return "", errors.New("has no dump_filter, which selects all entries")
	}
	if _, err := parseQueryFilter(implicit); err != nil {
		return "", fmt.Errorf("has no dump_filter, and needs one because %w", err)
	}
	return implicit, nil
}

// DeriveDump returns the lines that add a dump to Postfix's file. It prefers the explicit form, which shows the operator what is dumped.
// For query_filter = (&(objectClass=user)(proxyAddresses=smtp:%s)), it returns:
//
//	dump_filter = (&(objectClass=user)(proxyAddresses=smtp:*))
//	key_attribute = proxyAddresses
//	key_prefix = smtp:
func (Driver) DeriveDump(file *tablecf.File) (lines string, err error) {
	parsed, err := parseQueryFilter(queryFilter(file))
	if err != nil {
		return "", err
	}
	conditions := parsed.leaves(hasKey, lacksKey) // These are the parts with the key, of which a parsed filter has at least one.
	condition := conditions[0].key
	if len(conditions) > 1 || !fitsKeyPrefix(condition) {
		return implicitDumpComment, nil
	}

	forAnyKey := func(*filter) string { return prefixFilter(condition.attribute, condition.prefix) }
	lines = "dump_filter = " + parsed.render(forAnyKey) + "\nkey_attribute = " + condition.attribute
	if condition.prefix != "" {
		lines += "\nkey_prefix = " + condition.prefix
	}
	return lines, nil
}

// fitsKeyPrefix reports whether the setting key_prefix can express the text around the key in a condition. There is no setting for a text
// after the key, and the value of a setting loses the spaces at its ends.
func fitsKeyPrefix(condition keyCondition) bool {
	return condition.suffix == "" && strings.TrimSpace(condition.prefix) == condition.prefix
}

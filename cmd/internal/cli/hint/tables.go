package hint

import (
	"net/netip"
	"path"
	"slices"
	"strings"

	"postraft/dict"
)

// databaseTypes are the table types of Postfix that a raft table replaces with a source.
const databaseTypes = "ldap mysql pgsql sqlite"

// hasFixedKeys reports whether a raft table of the type hash replaces a table type of Postfix.
func hasFixedKeys(tableType string) bool {
	return dict.DatabaseSuffix(tableType) != "" || tableType == "texthash"
}

// ForTable returns the hint for an argument that should be one of the tables, but is not.
func ForTable(typed string, tables []string) string {
	keyHint := "the table comes first, and this looks like a key; " + howToFind
	if isAddress(typed) {
		return keyHint
	}
	if similar := similarTables(typed, tables); len(similar) > 0 {
		return DidYouMean(similar)
	}
	switch {
	case strings.ContainsAny(typed, ":/"), slices.Contains(dict.DatabaseSuffixes(dict.DatabaseTypes()), path.Ext(typed)):
		return `a table has a plain name such as "virtual", without a type or a path`
	case strings.Contains(typed, "."): // This is probably a domain.
		return keyHint
	case strings.HasSuffix(typed, "_maps"):
		return "this looks like a parameter of main.cf; see its tables with: postconf " + typed
	default:
		return ""
	}
}

// isAddress reports whether a text is a mail address, an IP address or a network.
func isAddress(text string) bool {
	host, _, _ := strings.Cut(text, "/")
	_, err := netip.ParseAddr(host)
	return err == nil || strings.Contains(text, "@")
}

// similarTables finds the table "virtual" for "virtaul", "hash:/etc/postfix/virtual", "virtual.db" and "virtual_alias_maps".
func similarTables(typed string, tables []string) []string {
	const maxSuggestions = 3
	file := typed[strings.LastIndexAny(typed, ":/")+1:]
	name := strings.TrimSuffix(file, path.Ext(file))
	var similar []string
	for _, table := range tables {
		if Resembles(name, table) || strings.HasPrefix(name, table+"_") {
			similar = append(similar, table)
		}
	}
	return similar[:min(len(similar), maxSuggestions)]
}

// ForTableType returns the hint for a table type that only Postfix has.
func ForTableType(tableType string) string {
	switch {
	case hasFixedKeys(tableType) && tableType != dict.TypeHash:
		return "use --type hash for every table of fixed keys"
	case isOneOf(tableType, databaseTypes):
		return howToAddSource
	default:
		return ""
	}
}

// ForMissingFile returns the hint for a file that is named as in main.cf, such as "hash:/etc/postfix/virtual".
func ForMissingFile(name string) string {
	tableType, file, hasType := strings.Cut(strings.TrimPrefix(name, "proxy:"), ":")
	switch {
	case !hasType:
		return ""
	case isOneOf(tableType, databaseTypes):
		return howToAddSource
	case isOneOf(tableType, "cidr regexp pcre"):
		return "name the file without its type: " + file + "; a new table needs --type " + tableType
	case hasFixedKeys(tableType):
		return "name the file without its type: " + file
	default:
		return ""
	}
}

package hint

// This file recognizes the files that lie beside source text in /etc/postfix, and are easily imported in its place.

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"postraft/dict"
)

// HeadSize is how many bytes from the start of a file are needed to recognize it.
const HeadSize = 4096

// ForBinaryFile says what a file is and how to get its text, if it is certainly not text. head is the start of the file.
func ForBinaryFile(name string, head []byte) string {
	if tableType := indexedType(name, head); tableType != "" {
		source := strings.TrimSuffix(name, filepath.Ext(name))
		if source == name {
			source = "FILE" // The name, such as "-", does not show where the source text is.
		}
		return fmt.Sprintf("this is a database that postmap has compiled, not source text; use the text file %s, "+
			"or print the entries with: postmap -s %s:%[1]s", source, tableType)
	}
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b\x08")):
		return "this is a compressed file, not source text; unpack it with gunzip first"
	case bytes.HasPrefix(head, []byte("SQLite format 3\x00")):
		return "this is an SQLite database, not source text; " + howToAddSource
	default:
		return ""
	}
}

// indexedType returns the Postfix table type of a file that postmap has written, or "" for any other file.
func indexedType(name string, head []byte) string {
	if tableType := dict.RecognizeDatabase(head); tableType != "" {
		return tableType
	}
	if filepath.Ext(name) == dict.DatabaseSuffix("cdb") && bytes.Contains(head, []byte{0, 0, 0, 0}) { // This format has no magic number.
		return "cdb"
	}
	return ""
}

// querySetting matches a line that is typical of the files of mysql_table(5), ldap_table(5) and their like.
var querySetting = regexp.MustCompile(`(?m)^(query|query_filter|dbname|search_base)[ \t]*=`)

// ForQueryFile returns a warning if a file seems to configure a database lookup. Such a file is also valid source text.
func ForQueryFile(head []byte) string {
	if !querySetting.Match(head) {
		return ""
	}
	return "this looks like the settings of a database lookup, which are read as entries, including any password; " + howToAddSource
}

package load

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/proxy"
)

// An upgrade of Postfix can remove a database type, as RHEL 10 did with hash. The text file is then all that is left of a table.

// ReplacementType returns the database type to use instead of one that Postfix lacks, or "" if it has that type or no other.
// supported is the output of postconf -m.
func ReplacementType(typ string, supported []string) string {
	if dict.DatabaseSuffix(typ) == "" || slices.Contains(supported, typ) {
		return ""
	}
	for _, other := range []string{"lmdb", "hash", "btree", "cdb"} {
		if slices.Contains(supported, other) {
			return other
		}
	}
	return ""
}

// rescueText reads the source text of a database that Postfix cannot open. It returns cause unless that is for lack of its type.
func rescueText(ctx context.Context, postfix proxy.Postfix, name dict.Name, opts dict.SourceOptions, cause error) (*Source, error) {
	supported, _, err := postfix(ctx, "postconf", nil, "-m")
	other := ReplacementType(name.Type, strings.Fields(string(supported)))
	if err != nil || other == "" {
		return nil, cause
	}
	file, err := os.Open(name.Map)
	if err != nil {
		return nil, fmt.Errorf("this Postfix has no type %s, and the source text is needed instead: %w", name.Type, err)
	}
	defer file.Close()

	opts.Aliases = dict.IsAliasText(file)
	source, err := readText(name.Map, opts)
	if err != nil {
		return nil, err
	}
	source.RebuildAs = other
	source.Note = fmt.Sprintf("this Postfix has no type %s, so the raft table gets the entries of the source text; "+
		"entries that were only in the database are lost", name.Type)
	return source, nil
}

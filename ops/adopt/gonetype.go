package adopt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/proxy"
)

// An upgrade can take a database type away, as RHEL 10 did with hash. The source text is then all that is left of a table.

// replacementType returns the database type to use instead of one that Postfix lacks, or "" if it has that type or no other.
// supported is the output of postconf -m.
func replacementType(typ string, supported []string) string {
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

// usable returns the name of a table with a type that Postfix has.
func (s *Settings) usable(name dict.Name) dict.Name {
	level := strings.ToLower(s.Value("non_bdb_migration_level"))
	isRedirected := (name.Type == "hash" || name.Type == "btree") && level != "" && level != "disable"
	if other := replacementType(name.Type, s.types); other != "" && !isRedirected {
		name.Type = other
	}
	return name
}

// rescueText reads the source text of a database that Postfix cannot open. It returns cause unless that is for lack of its type.
func rescueText(ctx context.Context, postfix proxy.Postfix, name dict.Name, opts dict.SourceOptions, cause error) (*Source, error) {
	supported, _, err := postfix(ctx, "postconf", nil, "-m")
	other := replacementType(name.Type, strings.Fields(string(supported)))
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
	source.rebuildAs = other
	source.note = fmt.Sprintf("this Postfix has no type %s, so the raft table gets the entries of the source text; "+
		"entries that were only in the database are lost", name.Type)
	return source, nil
}

// lookupRebuilt looks up keys in a temporary database that Postfix builds from the source text.
func (s *Source) lookupRebuilt(ctx context.Context, postfix proxy.Postfix, keys []string) ([]Answer, error) {
	dir, err := os.MkdirTemp("", "postraft-adopt-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	text, err := os.ReadFile(s.File)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "table")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}

	table := s.rebuildAs + ":" + path
	if _, said, err := postfix(ctx, s.builder(), nil, table); err != nil {
		return nil, fmt.Errorf("build a temporary database from %s: %w", s.File, proxy.CommandError(s.builder(), said, err))
	}
	return lookupPostfix(ctx, postfix, table, keys)
}

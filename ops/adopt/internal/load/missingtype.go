package load

// An upgrade of Postfix can remove a database type, as RHEL 10 did with hash. The text file is then all that is left of a table.

import (
	"context"
	"fmt"
	"os"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/proxy/postcmd"
)

// rescueText reads the source text of a database that Postfix cannot open. It returns cause unless that is for lack of its type.
func rescueText(ctx context.Context, postfix postcmd.Postfix, name dict.Name, opts dict.SourceOptions, cause error) (*Source, error) {
	settings, err := observe.Read(ctx, postfix)
	if err != nil || !settings.LacksType(name.Type) {
		return nil, cause
	}
	file, err := os.Open(name.Map)
	if err != nil {
		return nil, fmt.Errorf("this Postfix has no type %s, and the source text is needed instead: %w", name.Type, err)
	}
	defer file.Close()

	opts.Aliases = dict.IsAliasText(file)
	source, err := readText(name.Map, opts, nil)
	if err != nil {
		return nil, err
	}
	source.RebuildAs = settings.DatabaseType()
	source.Note = fmt.Sprintf("this Postfix has no type %s, so the raft table gets the entries of the source text; "+
		"entries that were only in the database are lost", name.Type)
	return source, nil
}

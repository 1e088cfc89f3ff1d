package ops

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"

	"postraft/fsm"
	"postraft/ops/tables"
)

// A ChangeLimit is an Importer with the flags --max-change and --force of the versions before 1.0.
type ChangeLimit struct {
	Importer
	Percent float64 // of the entries of a table that an import may change or remove; 0 means any number
	Force   bool    // forces each import; a forced import has no limit
}

// ParsePercent parses ChangeLimit.Percent. An empty text means 0.
func ParsePercent(text string) (float64, error) {
	p, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	if text == "" || err == nil && p > 0 && p <= 100 {
		return p, nil
	}
	return 0, errors.New("want a percentage such as 20%")
}

// Import counts the changes in a dry run first, so it reads entries twice. What others write after the dry run is not counted.
func (l ChangeLimit) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	if opts.Force = opts.Force || l.Force; opts.Force || l.Percent == 0 {
		return l.Importer.Import(ctx, table, opts, entries)
	}
	trial := opts
	trial.DryRun = true
	r, err := l.Importer.Import(ctx, table, trial, entries)
	if err != nil {
		return r, err
	}
	list, err := l.Tables(ctx)
	if err != nil {
		return r, err
	}
	i := slices.IndexFunc(list, func(t fsm.TableInfo) bool { return t.Name == table })
	if i >= 0 && float64(r.Changed+r.Removed)*100 > l.Percent*float64(list[i].Entries) {
		return r, Errorf(BadData, "too large a change: %d of %d entries would be changed and %d removed, and max-change is %g%%",
			r.Changed, list[i].Entries, r.Removed, l.Percent).Advise("nothing was changed; if the text is right, import it with --force")
	}
	return l.Importer.Import(ctx, table, opts, entries)
}

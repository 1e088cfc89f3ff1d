package client

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"strings"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// A ChangeLimit is an tables.Importer that implements the flags --max-change and --force on top of another Importer.
type ChangeLimit struct {
	tables.Importer

	// Percent is the share of a table's entries that one import may change or remove. Zero means
	// no limit.
	Percent float64
}

// ParsePercent parses a value for ChangeLimit.Percent, such as "20%". The empty string yields 0.
func ParsePercent(text string) (float64, error) {
	if text == "" {
		return 0, nil
	}
	percent, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	if err == nil && percent > 0 && percent <= 100 {
		return percent, nil
	}
	return 0, errors.New("want a percentage such as 20%")
}

// Import implements tables.Importer. It counts the changes in a dry run first, so it iterates over the
// entries twice, and does not account for what others write between the two passes. Like
// [Client.Import], it does not fold the keys.
func (l ChangeLimit) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	if opts.Force || l.Percent == 0 {
		return l.Importer.Import(ctx, table, opts, entries)
	}

	trialOpts := opts
	trialOpts.DryRun = true
	trial, err := l.Importer.Import(ctx, table, trialOpts, entries)
	if err != nil {
		return trial, err
	}
	infos, err := l.Tables(ctx)
	if err != nil {
		return trial, err
	}
	for _, info := range infos {
		if info.Name != table {
			continue
		}
		if err := api.CheckChangeLimit(l.Percent, info.Entries, trial.Changed, trial.Removed); err != nil {
			return trial, err
		}
	}
	return l.Importer.Import(ctx, table, opts, entries)
}

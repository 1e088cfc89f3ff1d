package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/ops/api"
	"postraft/dict"
	"postraft/fsm"
)

// settingFlags adds the flags for the settings of a table to f. change gets the values that are given.
func settingFlags(f *pflag.FlagSet, change *dict.SettingsChange) {
	f.Func("max-entries", "how many entries there may be, a `number`; those written longest ago make room; off is no limit",
		func(text string) error {
			if text == "off" {
				text = "0"
			}
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 {
				return errors.New("want a number of entries, or off")
			}
			change.MaxEntries = &n
			return nil
		})
	for _, d := range []struct {
		name, usage string
		to          **time.Duration
	}{
		{"expire-after", "an entry that was not written for this `duration` goes, such as 12h or 7d; off is never",
			&change.ExpireAfter},
		{"write-deadline", "an update or delete by Postfix is answered within this `duration`; off is 100ms for a table with one of " +
			"the limits above, else 5s", &change.WriteDeadline},
		{"max-staleness", "answer RETRY to lookups after this `duration` without a leader, if max_staleness of the node does not " +
			"end first; off is never", &change.MaxStaleness},
	} {
		f.Func(d.name, d.usage, func(text string) error {
			v, err := dict.ParseDuration(text)
			if err != nil {
				return errors.New("want a duration such as 100ms, 90s, 12h or 7d, or off")
			}
			*d.to = &v
			return nil
		})
	}
	f.Func("max-removal", "refuse an import that would remove more than this `percentage` of the entries, unless it is forced "+
		"(default 50%)", func(text string) error {
		p, err := strconv.Atoi(strings.TrimSuffix(text, "%"))
		if err != nil || p < 1 || p > 100 {
			return errors.New("want a percentage from 1% to 100%")
		}
		change.MaxRemoval = &p
		return nil
	})
}

func (a *app) tableSetCmd() *cobra.Command {
	var change dict.SettingsChange
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change settings of a table",
		Long: `Changes the given settings of a table, for all nodes; off clears a setting. When --expire-after is set, existing entries
count as written at that time. "postraft table info" shows what is set.`,
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if change == (dict.SettingsChange{}) {
				return api.Errorf(api.Usage, "nothing to set").Advise("see: postraft table set --help")
			}
			c := a.client()
			if err := c.ChangeTable(ctx, &fsm.Set{Table: args[0], Change: change}); err != nil {
				return err
			}
			if a.json {
				return a.printIndex(c)
			}
			t, err := c.Table(ctx, args[0])
			if err != nil {
				return err
			}
			return columns(a.out, append([][]any{{"table", t.Name}}, settingRows(t)...))
		}),
	}
	settingFlags(cmd.Flags(), &change)
	return cmd
}

// settingRows returns the output lines for those settings of a table that are set.
func settingRows(t fsm.TableInfo) (rows [][]any) {
	s := t.Settings
	if s.MaxEntries > 0 {
		rows = append(rows, []any{"max entries", s.MaxEntries})
	}
	if s.ExpireAfter > 0 {
		rows = append(rows, []any{"expire after", dict.FormatDuration(s.ExpireAfter)})
	}
	if s.IsCache() {
		rows = append(rows, []any{"expired", t.Expired}, []any{"evicted", t.Evicted})
	}
	switch {
	case s.WriteDeadline > 0:
		rows = append(rows, []any{"write deadline", dict.FormatDuration(s.WriteDeadline)})
	case s.IsCache():
		rows = append(rows, []any{"write deadline", dict.FormatDuration(s.WriteWithin()) + " (not set)"})
	}
	if s.MaxStaleness > 0 {
		rows = append(rows, []any{"max staleness", dict.FormatDuration(s.MaxStaleness)})
	}
	if s.MaxRemoval > 0 {
		rows = append(rows, []any{"max removal", fmt.Sprintf("%d%%", s.MaxRemoval)})
	}
	if s.NoUTF8 {
		rows = append(rows, []any{"utf8", "no"})
	}
	return rows
}

package tablecmd

// This file parses the settings of a table for "table create" and "table set", and prints them.

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
)

func addSettingRows(g *screen.Grid, table fsm.TableInfo) {
	settings := table.Settings
	if settings.MaxEntries > 0 {
		g.Add("max entries", settings.MaxEntries)
	}
	if settings.ExpireAfter > 0 {
		g.Add("expire after", dict.FormatDuration(settings.ExpireAfter))
	}
	if settings.IsCache() {
		g.Add("expired", table.Expired)
		g.Add("evicted", table.Evicted)
	}
	if settings.WriteDeadline > 0 {
		g.Add("write deadline", dict.FormatDuration(settings.WriteDeadline))
	} else if settings.IsCache() {
		g.Add("write deadline", dict.FormatDuration(settings.WriteWithin())+" (not set)")
	}
	if settings.MaxStaleness > 0 {
		g.Add("max staleness", dict.FormatDuration(settings.MaxStaleness))
	}
	if settings.MaxRemoval > 0 {
		g.Add("max removal", fmt.Sprintf("%d%%", settings.MaxRemoval))
	}
	if settings.OnProblem != "" {
		g.Add("on problem", settings.OnProblem)
	}
	if settings.NoUTF8 {
		g.Add("utf8", "no")
	}
}

type settingFlags struct {
	change dict.SettingsChange // has the fields of the flags that were given
}

func (f *settingFlags) addTo(flags *pflag.FlagSet) {
	flags.Func("max-entries",
		"keep at most `N` entries, evicting the least recently written (\"off\": no limit)",
		f.setMaxEntries)
	flags.Func("expire-after",
		"delete entries that were not written for this `duration`, such as 12h or 7d (\"off\": never)",
		durationSetter(&f.change.ExpireAfter))
	flags.Func("write-deadline",
		"answer Postfix's updates and deletes within this `duration`, from 10ms to 5s (default or \"off\": 100ms with "+
			"--max-entries or --expire-after, else 5s; a cache that verify or postscreen creates starts with 100ms)",
		durationSetter(&f.change.WriteDeadline))
	flags.Func("max-staleness",
		"defer lookups after this `duration` without a leader, or after the node's max_staleness if that is shorter "+
			"(\"off\" removes the table's limit)",
		durationSetter(&f.change.MaxStaleness))
	flags.Func("max-removal",
		"refuse an import without --force that would delete more than this `percentage` of the entries "+
			"(if unset: 50%, except for published files and some sources); only 100% allows deleting all of them",
		f.setMaxRemoval)
	flags.Func("on-problem",
		"the `policy` for a change that would break mail: warn (default), refuse or ignore",
		f.setOnProblem)
}

func (f *settingFlags) setOnProblem(text string) error {
	policy := dict.ProblemPolicy(text)
	if text == "off" || policy == dict.WarnOfProblems {
		// The default is not stored, so that a table with the default policy has one encoding.
		policy = ""
	} else if text == "" || policy.Check() != nil {
		return errors.New("want warn, refuse or ignore")
	}
	f.change.OnProblem = &policy
	return nil
}

func (f *settingFlags) setMaxEntries(text string) error {
	if text == "off" {
		text = "0"
	}
	limit, err := strconv.ParseInt(text, 10, 64)
	if err != nil || limit < 0 {
		return errors.New("want a number of entries, or off")
	}
	f.change.MaxEntries = &limit
	return nil
}

func (f *settingFlags) setMaxRemoval(text string) error {
	percent, err := strconv.Atoi(strings.TrimSuffix(text, "%"))
	if err != nil || percent < 1 || percent > 100 {
		return errors.New("want a percentage from 1% to 100%; 100% lifts the limit")
	}
	f.change.MaxRemoval = &percent
	return nil
}

// durationSetter returns a flag function that parses a duration into an optional field.
func durationSetter(field **time.Duration) func(text string) error {
	return func(text string) error {
		duration, err := dict.ParseDuration(text)
		if err != nil {
			return errors.New("want a duration such as 100ms, 90s, 12h or 7d, or off")
		}
		*field = &duration
		return nil
	}
}

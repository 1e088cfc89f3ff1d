package describe

// This file spells the settings of a table as "table set" takes them.

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
)

// NotSet is the value of max-removal in a table that has none of its own. "table set" has no value with the same effect.
const NotSet = "not set"

// A Setting is a flag of "table set", without its dashes, and a value for it.
type Setting struct {
	Flag  string
	Value string
}

// Settings returns all settings that "table set" can change, always in the same order.
func Settings(settings dict.Settings) []Setting {
	maxEntries := "off"
	if settings.MaxEntries != 0 {
		maxEntries = fmt.Sprint(settings.MaxEntries)
	}
	maxRemoval := NotSet
	if settings.MaxRemoval != 0 {
		maxRemoval = fmt.Sprintf("%d%%", settings.MaxRemoval)
	}
	return []Setting{
		{Flag: "max-entries", Value: maxEntries},
		{Flag: "expire-after", Value: dict.FormatDuration(settings.ExpireAfter)},
		{Flag: "write-deadline", Value: dict.FormatDuration(settings.WriteDeadline)},
		{Flag: "max-staleness", Value: dict.FormatDuration(settings.MaxStaleness)},
		{Flag: "max-removal", Value: maxRemoval},
		{Flag: "on-problem", Value: string(cmp.Or(settings.OnProblem, dict.WarnOfProblems))},
	}
}

// SettingsToChange returns those of the wanted settings that differ from the present ones.
func SettingsToChange(present, wanted dict.Settings) []Setting {
	unchanged := Settings(present)
	return slices.DeleteFunc(Settings(wanted), func(setting Setting) bool { return slices.Contains(unchanged, setting) })
}

// Flags returns the flags of "table set" for those settings that it can express.
func Flags(settings []Setting) []string {
	var flags []string
	for _, setting := range settings {
		if setting.Value != NotSet {
			flags = append(flags, "--"+setting.Flag, setting.Value)
		}
	}
	return flags
}

// FlagsToRevert is Flags for a return to previous settings, which no guard should refuse.
func FlagsToRevert(settings []Setting) []string {
	flags := Flags(settings)
	if slices.Contains(flags, "--expire-after") {
		flags = append(flags, "--force") // The guards count a shorter lifetime as the deletion of all entries.
	}
	return flags
}

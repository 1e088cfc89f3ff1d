package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	agentconfig "postraft/ops/agent/config"
)

// settingEntry matches the heading of a setting in settings.md, and the generated line below it if there is one.
var settingEntry = regexp.MustCompile("(?m)^### (.*)\n(\n`[a-z_]+ = .*\n)?")

// settingFlags returns the flags of the agent that postraft.cf can set, by the names of their settings.
func settingFlags() map[string]*pflag.Flag {
	flags := map[string]*pflag.Flag{}
	agentconfig.New().Flags.VisitAll(func(flag *pflag.Flag) {
		if !agentconfig.CommandLineOnly(flag.Name) {
			flags[agentconfig.SettingName(flag.Name)] = flag
		}
	})
	return flags
}

// updateSettings returns settings.md with the current definition below the heading of each setting. The page must have a
// third-level heading for each setting that is not hidden, and for nothing else.
func updateSettings(page string) (string, error) {
	flags := settingFlags()
	missing := maps.Clone(flags)
	maps.DeleteFunc(missing, func(_ string, flag *pflag.Flag) bool { return flag.Hidden })
	for _, match := range settingEntry.FindAllStringSubmatch(page, -1) {
		name := match[1]
		if missing[name] == nil {
			return "", fmt.Errorf(`the heading "### %s" names no setting, or occurs twice`, name)
		}
		delete(missing, name)
	}
	if len(missing) > 0 {
		return "", fmt.Errorf(`add a heading "### NAME" for each of these settings: %v`, slices.Sorted(maps.Keys(missing)))
	}

	return settingEntry.ReplaceAllStringFunc(page, func(entry string) string {
		name := settingEntry.FindStringSubmatch(entry)[1]
		return fmt.Sprintf("### %s\n\n%s\n", name, describeSetting(flags[name], flags))
	}), nil
}

// describeSetting returns the syntax, meaning and default of a setting. Where its help names another flag, the result names
// that setting.
func describeSetting(flag *pflag.Flag, settings map[string]*pflag.Flag) string {
	usage := strings.NewReplacer(" (repeatable)", "", "; repeatable)", ")").Replace(flag.Usage)
	syntax := flag.Value.Type()
	if usage != flag.Usage {
		syntax += " ..."
	}

	meaning := helpToMarkdown(sentence(usage))
	for name, other := range settings {
		meaning = strings.ReplaceAll(meaning, "`--"+other.Name+"`", "`"+name+"`")
	}
	value := defaultValue(flag)
	if flag.NoOptDefVal != "" {
		value = "`no`"
	}
	if value != "" {
		meaning += " Default: " + value + "."
	}
	return fmt.Sprintf("`%s = %s`: %s", agentconfig.SettingName(flag.Name), syntax, meaning)
}

package hint

import (
	"slices"
	"strings"
)

// ForFlag returns the hint for an unknown flag of a command that has the given flags. All names are without dashes.
func ForFlag(command, typed string, flags []string) string {
	typed, _, _ = strings.Cut(typed, "=")
	if advice := forPostmapOption(typed); advice != "" && command == "" {
		return advice
	}
	if advice := forClusterFlag(command, typed, flags); advice != "" {
		return advice
	}
	var similar []string
	for _, flag := range flags {
		if Resembles(typed, flag) || slices.Contains(flagsMeantBy(typed), flag) {
			similar = append(similar, "--"+flag)
		}
	}
	switch {
	case command == "leave" && isOneOf(typed, "apply config-dir"):
		return "this command removes the node; to return Postfix to its own tables, run: postraft adopt --leave --apply"
	case len(similar) > 0:
		return DidYouMean(similar)
	case isOneOf(typed, "table key value file name"):
		return "give the " + typed + " as an argument, without a flag"
	case command == "table export" && isOneOf(typed, "o out output"):
		return howToExport
	case isOneOf(typed, "o ojson output format") && slices.Contains(flags, "json"):
		return "for JSON, use --json; for a file, redirect the output"
	case command == "adopt" && typed == "dry-run":
		return "without --apply, adopt only prints its plan"
	case isOneOf(command, "get put delete find"):
		return `if this is a key or a value, write "--" before the arguments`
	default:
		return ""
	}
}

// ForMissingDashes returns the hint for an argument that is the name of one of the flags.
func ForMissingDashes(args, flags []string) string {
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		if slices.Contains(flags, name) {
			return DidYouMean([]string{"--" + name})
		}
	}
	return ""
}

// forPostmapOption translates an option of postmap(1).
func forPostmapOption(word string) string {
	switch strings.ToLower(word) {
	case "q":
		return howToGet
	case "s":
		return howToList
	case "d":
		return howToDelete
	case "i":
		return howToPut
	default:
		return ""
	}
}

// flagsMeantBy returns the flags of postraft that do what a flag of other tools does. It never returns "force", because overriding a
// guard should not be the result of a guess.
func flagsMeantBy(word string) []string {
	switch strings.ToLower(word) {
	case "ttl", "expiry", "until", "duration":
		return []string{"expires", "expire-after"}
	case "m", "comment", "reason", "description":
		return []string{"note"}
	case "n", "test", "check", "simulate", "preview", "noop":
		return []string{"dry-run"}
	case "y", "assume-yes", "confirm":
		return []string{"yes"}
	case "append", "add", "incremental":
		return []string{"merge", "member"}
	case "remove", "recipient":
		return []string{"member"}
	case "host", "server", "url", "remote":
		return []string{"api"}
	case "c":
		return []string{"config", "config-dir"}
	case "v", "l", "verbose":
		return []string{"version", "long", "explain"}
	case "index", "change", "version", "at-version":
		return []string{"index", "at-version"}
	case "csv":
		return []string{"format"}
	case "delimiter":
		return []string{"separator"}
	case "cidr", "regexp", "pcre":
		return []string{"type"}
	case "user", "author":
		return []string{"by"}
	default:
		return nil
	}
}

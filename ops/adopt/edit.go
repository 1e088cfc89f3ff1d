package adopt

import (
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/rollout"
)

// An edit is the arguments with which postconf(1) changes main.cf or master.cf.
type edit []string

// A change is what a migration does to the configuration, in either direction. Steps presents it as shell commands, and
// Relay.Apply carries it out.
type change struct {
	connect    []edit // add the front end
	tables     []edit // replace the tables
	disconnect []edit // remove the front end

	records []string // lines for Settings.adoptedFile

	addedWords   []rollout.Word // in postraft.cf
	removedWords []rollout.Word
}

// setParameter returns the edit that gives a parameter this value.
func setParameter(place *Place, value string) edit {
	switch {
	case place.Service != "":
		return edit{"-Pe", place.String() + "=" + withCommas(value)}
	case value == place.standard:
		return edit{"-X", place.Param}
	default:
		return edit{"-e", place.Param + " = " + value}
	}
}

// withCommas separates the words of a list by commas instead of white space, which postconf does not accept in master.cf.
func withCommas(value string) string {
	return strings.Join(dict.Words(value), ",")
}

// setService returns the edit that makes this the line of a service in master.cf.
func setService(fields []string) edit {
	return edit{"-Me", fields[0] + "/" + fields[1] + "=" + strings.Join(fields, " ")}
}

// removeService returns the edit that removes the service with this name/type.
func removeService(name string) edit {
	return edit{"-MX", name}
}

// commands returns edits as shell commands. The result is not nil.
func (c StepsConfig) commands(edits []edit) []string {
	lines := []string{}
	for _, args := range edits {
		lines = append(lines, c.command("postconf")+" "+quoteAll(args))
	}
	return lines
}

func quoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

package adopt

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/relay/adopted"
)

// A change is what a migration does to the configuration, in either direction. Steps presents it as shell commands, and
// Relay.Apply carries it out.
type change struct {
	connect    []edit // add the front end
	tables     []edit // replace the tables
	disconnect []edit // remove the front end

	// trial takes --standby from a new front end while it is tested. With it, one that cannot reach the agent would pass.
	trial []edit

	record *adopted.Record // as it is after the change

	addedSettings   []agentSetting
	removedSettings []agentSetting
}

// An edit changes one parameter, override or service. It has two forms with the same meaning: a postconf(1) command for a migration
// by hand, and a function that edits the text in place.
type edit struct {
	postconf []string // the arguments
	apply    func(d *draft)

	// These say what postconf must show afterwards.
	target string // a place, or the name/type of a service
	value  string // the value of the place, or the line of the service
	isGone bool   // the files need no longer have the target
}

// setParameter returns the edit that gives a place this value.
func setParameter(place *Place, value string) edit {
	e := edit{target: place.String(), value: value}
	switch {
	case place.Service != "":
		e.postconf = []string{"-Pe", place.String() + "=" + withCommas(value)}
		e.apply = func(d *draft) { d.master.SetOverride(place.Service, place.Param, value) }
	case value == place.standard:
		e.postconf = []string{"-X", place.Param}
		e.apply = func(d *draft) { d.restoreDefault(place.Param, value) }
		e.isGone = true
	default:
		e.postconf = []string{"-e", place.Param + " = " + value}
		e.apply = func(d *draft) { d.main.Set(place.Param, value) }
	}
	return e
}

// removeOverride returns the edit that removes an option -o from its service.
func removeOverride(place *Place) edit {
	return edit{
		postconf: []string{"-PX", place.String()},
		apply:    func(d *draft) { d.master.UnsetOverride(place.Service, place.Param) },
		target:   place.String(),
		isGone:   true,
	}
}

// withCommas separates the words of a list by commas instead of white space, which postconf does not accept in master.cf.
func withCommas(value string) string {
	return strings.Join(dict.Words(value), ",")
}

// setService returns the edit that makes this the line of a service in master.cf.
func setService(fields []string) edit {
	name := fields[0] + "/" + fields[1]
	line := strings.Join(fields, " ")
	return edit{
		postconf: []string{"-Me", name + "=" + line},
		apply:    func(d *draft) { d.master.SetService(fields) },
		target:   name,
		value:    line,
	}
}

// deriveService returns the edit that makes the named service a copy of an existing one, with its layout and comments. adjust gets
// the command with its arguments, and returns those of the copy.
func deriveService(name string, from service, adjust func(command []string) []string) edit {
	e := setService(slices.Concat([]string{name}, from.fields[1:commandColumn], adjust(from.fields[commandColumn:])))
	e.apply = func(d *draft) {
		d.master.CopyService(from.name, name)
		d.master.SetCommand(e.target, adjust(d.master.Command(e.target)))
	}
	return e
}

// removeService returns the edit that removes the service with this name/type.
func removeService(name string) edit {
	return edit{
		postconf: []string{"-MX", name},
		apply:    func(d *draft) { d.master.RemoveService(name) },
		target:   name,
		isGone:   true,
	}
}

// commands returns edits as shell commands. The result is not nil.
func (c StepsConfig) commands(edits []edit) []string {
	lines := []string{}
	for _, e := range edits {
		lines = append(lines, c.command("postconf")+" "+quoteAll(e.postconf))
	}
	return lines
}

// afterFinalNewline returns commands that edit a file, preceded by one that ends its last line if necessary. postconf(1) would join
// a new line to an unterminated one.
func afterFinalNewline(path string, text []byte, commands []string) []string {
	if len(commands) == 0 || len(text) == 0 || bytes.HasSuffix(text, []byte("\n")) {
		return commands
	}
	return slices.Insert(commands, 0, "echo >>"+Quote(path))
}

// appendToRecord returns the shell command that adds lines to the record.
func (s *Settings) appendToRecord(lines ...string) string {
	return "printf '%s\\n' " + quoteAll(lines) + " >>" + Quote(s.file(adopted.RecordFile))
}

func quoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

package diff

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/observe"
)

// postconf(1) can edit main.cf and master.cf, but it reformats the lines that it touches. So only a migration by hand uses it, and
// --apply edits the text in place. One constructor yields both forms of an edit, which keeps them from drifting apart.

// An Edit changes one parameter, override or service. It has two forms with the same meaning: a postconf(1) command for a migration
// by hand, and a function that edits the text in place.
type Edit struct {
	postconf []string // the arguments
	apply    func(d *draft)

	// These say what postconf must show afterwards.
	Target string // a parameter, or the name/type of a service
	Value  string // the value of the parameter, or the line of the service
	IsGone bool   // the files need no longer have the target
}

// setOrResetParameter returns the edit that gives a parameter this value. In main.cf, it removes the line if that is the default.
func setOrResetParameter(parameter *observe.Parameter, value string) Edit {
	e := Edit{Target: parameter.String(), Value: value}
	switch {
	case parameter.Service != "":
		e.postconf = []string{"-Pe", parameter.String() + "=" + observe.WithCommas(value)}
		e.apply = func(d *draft) { d.master.SetOverride(parameter.Service, parameter.Name, value) }
	case value == parameter.Default:
		e.postconf = []string{"-X", parameter.Name}
		e.apply = func(d *draft) { d.restoreDefault(parameter.Name, value) }
		e.IsGone = true
	default:
		return writeMainCFLine(parameter.Name, value)
	}
	return e
}

// writeMainCFLine returns the edit that gives main.cf a line with this value, even if that is the default.
func writeMainCFLine(param, value string) Edit {
	return Edit{
		postconf: []string{"-e", param + " = " + value},
		apply:    func(d *draft) { d.main.Set(param, value) },
		Target:   param,
		Value:    value,
	}
}

// removeParameter returns the edit that removes a parameter which has no default: an option -o, or a restriction class.
func removeParameter(parameter *observe.Parameter) Edit {
	if parameter.Service != "" {
		return removeOverride(parameter)
	}
	return Edit{
		postconf: []string{"-X", parameter.Name},
		apply:    func(d *draft) { d.main.Unset(parameter.Name) },
		Target:   parameter.Name,
		IsGone:   true,
	}
}

// removeOverride returns the edit that removes an option -o from its service.
func removeOverride(parameter *observe.Parameter) Edit {
	return Edit{
		postconf: []string{"-PX", parameter.String()},
		apply:    func(d *draft) { d.master.UnsetOverride(parameter.Service, parameter.Name) },
		Target:   parameter.String(),
		IsGone:   true,
	}
}

// setService returns the edit that makes this the line of a service in master.cf.
func setService(fields []string) Edit {
	name := fields[0] + "/" + fields[1]
	line := strings.Join(fields, " ")
	return Edit{
		postconf: []string{"-Me", name + "=" + line},
		apply:    func(d *draft) { d.master.SetService(fields) },
		Target:   name,
		Value:    line,
	}
}

// deriveService returns the edit that makes the named service a copy of an existing one, with its layout and comments. adjust gets
// the command with its arguments, and returns those of the copy.
func deriveService(name string, from observe.Service, adjust func(command []string) []string) Edit {
	e := setService(slices.Concat([]string{name}, from.Fields[1:observe.CommandColumn], adjust(from.Fields[observe.CommandColumn:])))
	e.apply = func(d *draft) {
		d.master.CopyService(from.Name, name)
		d.master.SetCommand(e.Target, adjust(d.master.Command(e.Target)))
	}
	return e
}

// removeService returns the edit that removes the service with this name/type.
func removeService(name string) Edit {
	return Edit{
		postconf: []string{"-MX", name},
		apply:    func(d *draft) { d.master.RemoveService(name) },
		Target:   name,
		IsGone:   true,
	}
}

// afterFinalNewline returns commands that edit a file, preceded by one that ends its last line if necessary. postconf(1) would join
// a new line to an unterminated one.
func afterFinalNewline(path string, text []byte, commands []string) []string {
	if len(commands) == 0 || len(text) == 0 || bytes.HasSuffix(text, []byte("\n")) {
		return commands
	}
	return slices.Insert(commands, 0, "echo >>"+tablefile.ShellQuote(path))
}

package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// columns is the number of fields with which each service starts. The last of them is the command, and its arguments follow.
const columns = 8

// A Master is the text of master.cf. A service is identified by its name and type, as in "smtp/inet". Except for SetService, an edit
// of a service that does not exist has no effect.
type Master struct {
	file
}

// ParseMaster returns an editor for a text. It never touches lines that it does not understand.
func ParseMaster(text []byte) *Master {
	return &Master{text: string(text)}
}

// parse returns a service, or the zero value.
func (m *Master) parse(service string) maincf.Service {
	parsed, _ := maincf.ParseMaster("", m.text).Find(service)
	return parsed
}

// find returns the words of a service, or nil.
func (m *Master) find(service string) maincf.Words {
	return m.parse(service).Words
}

// Command returns the command of a service followed by its arguments, or nil if there is no such service.
func (m *Master) Command(service string) []string {
	line := m.find(service)
	if line == nil {
		return nil
	}
	return line[columns-1:].In(m.text)
}

// SetCommand replaces the command of a service and its arguments.
func (m *Master) SetCommand(service string, command []string) {
	if line := m.find(service); line != nil {
		m.rewrite(line[columns-2].To, line[columns-1:], command)
	}
}

// Excerpt returns the lines of a service as the file has them, or "".
func (m *Master) Excerpt(service string) string {
	line := m.find(service)
	if line == nil {
		return ""
	}
	return m.at(line.Extent())
}

// SetService replaces a service, or adds it at the end of the file. fields must have all eight columns. These stay aligned, but the
// layout of the arguments is lost; CopyService can save it.
func (m *Master) SetService(fields []string) {
	line := m.find(fields[0] + "/" + fields[1])
	if line == nil {
		m.insertLine(len(m.text), strings.Join(fields, " "))
		return
	}
	m.replace(line[columns-1:].Extent(), strings.Join(fields[columns-1:], " "))
	m.rewrite(line[0].From, line[:columns-1], fields[:columns-1])
}

// CopyService copies a service with its layout and comments, under another name. The copy replaces the service of that name, or else
// goes below the original.
func (m *Master) CopyService(service, newName string) {
	line := m.find(service)
	if line == nil {
		return
	}
	text := newName + m.text[line[0].To:line.Extent().To]
	if existing := m.find(newName + "/" + m.at(line[1])); existing != nil {
		m.replace(existing.Extent(), text)
		return
	}
	m.insertLine(m.physicalLines(line.Extent()).To, text)
}

// RemoveService removes every occurrence of a service, with the comments between its lines.
func (m *Master) RemoveService(service string) {
	for line := m.find(service); line != nil; line = m.find(service) {
		m.removeLines(line.Extent())
	}
}

// Override returns the unexpanded value that a service gives a parameter with -o.
func (m *Master) Override(service, name string) (value string, isSet bool) {
	option, isSet := m.parse(service).Find(name)
	return option.Value, isSet
}

// SetOverride gives a parameter a value for one service. The value must be a list: outside of braces, its members are separated by
// commas instead of white space.
func (m *Master) SetOverride(service, name, value string) {
	o, isSet := m.parse(service).Find(name)
	switch {
	case !isSet:
		m.addOverride(service, "-o "+formatOverride(name, value))
	case m.text[o.Argument.From] == '{':
		m.rewrite(o.ValueFrom, o.ValueWords, split(value))
	default:
		m.replace(o.Argument, formatOverride(name, value))
	}
}

// formatOverride returns the argument of -o.
func formatOverride(name, value string) string {
	if !strings.ContainsAny(value, dict.Blanks) {
		return name + "=" + value
	}
	list := strings.Join(dict.Words(value), ",")
	if !strings.ContainsAny(list, dict.Blanks) {
		return name + "=" + list
	}
	return "{ " + name + " = " + value + " }"
}

// addOverride adds an option on a line of its own. If the service ends with other arguments, the option goes directly after the
// command, because a daemon takes no options after its first operand.
func (m *Master) addOverride(service, option string) {
	line := m.find(service)
	if line == nil {
		return
	}
	endsService := func(o maincf.Assignment) bool { return o.Words.Extent().To == line.Extent().To }
	if len(line) == columns || slices.ContainsFunc(m.parse(service).Options, endsService) {
		m.insertLine(m.physicalLines(line.Extent()).To, "  "+option)
		return
	}
	m.insert(line[columns-1].To, " "+option)
}

// UnsetOverride removes every override of a parameter from a service.
func (m *Master) UnsetOverride(service, name string) {
	for _, option := range slices.Backward(m.parse(service).Options) {
		if option.Name == name {
			m.removeFields(option.Words...)
		}
	}
}

package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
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
	return &Master{file: file{text: string(text)}}
}

// find returns the line of a service, or nil.
func (m *Master) find(service string) logicalLine {
	for _, line := range slices.Backward(m.logicalLines()) {
		if len(line) >= columns && m.at(line[0])+"/"+m.at(line[1]) == service {
			return line
		}
	}
	return nil
}

// Command returns the command of a service followed by its arguments, or nil if there is no such service.
func (m *Master) Command(service string) []string {
	line := m.find(service)
	if line == nil {
		return nil
	}
	return m.words(line[columns-1:])
}

// SetCommand replaces the command of a service and its arguments.
func (m *Master) SetCommand(service string, command []string) {
	if line := m.find(service); line != nil {
		m.rewrite(line[columns-2].to, line[columns-1:], command)
	}
}

// Excerpt returns the lines of a service as the file has them, or "".
func (m *Master) Excerpt(service string) string {
	line := m.find(service)
	if line == nil {
		return ""
	}
	return m.at(line.extent())
}

// SetService replaces a service, or adds it at the end of the file. fields must have all eight columns. These stay aligned, but the
// layout of the arguments is lost; CopyService can save it.
func (m *Master) SetService(fields []string) {
	line := m.find(fields[0] + "/" + fields[1])
	if line == nil {
		m.insertLine(len(m.text), strings.Join(fields, " "))
		return
	}
	m.replace(line[columns-1:].extent(), strings.Join(fields[columns-1:], " "))
	m.rewrite(line[0].from, line[:columns-1], fields[:columns-1])
}

// CopyService copies a service with its layout and comments, under another name. The copy replaces the service of that name, or else
// goes below the original.
func (m *Master) CopyService(service, newName string) {
	line := m.find(service)
	if line == nil {
		return
	}
	text := newName + m.text[line[0].to:line.extent().to]
	if existing := m.find(newName + "/" + m.at(line[1])); existing != nil {
		m.replace(existing.extent(), text)
		return
	}
	m.insertLine(m.physicalLines(line.extent()).to, text)
}

// RemoveService removes every occurrence of a service, with the comments between its lines.
func (m *Master) RemoveService(service string) {
	for line := m.find(service); line != nil; line = m.find(service) {
		m.removeLines(line.extent())
	}
}

// An override is an option "-o name=value", "-oname=value" or "-o { name = value }".
type override struct {
	assignment
	option   span // from "-o" to the end of the argument
	argument span
}

// overrides returns the overrides of a service in order. line may be nil.
func (m *Master) overrides(line logicalLine) []override {
	var found []override
	for i := columns; i < len(line); i++ {
		rest := line.within(span{from: line[i].from + len("-o"), to: len(m.text)})
		if !strings.HasPrefix(m.at(line[i]), "-o") || len(rest) == 0 {
			continue
		}
		argument := rest[0]
		content := argument
		if m.text[argument.from] == '{' {
			argument.to = m.endOfBraces(rest)
			content = span{from: argument.from + 1, to: argument.to - 1}
		}
		parsed := m.parseAssignment(line.within(content))
		if parsed.name == "" {
			continue // For example, "-oi" is an argument of the command of a pipe(8).
		}
		found = append(found, override{
			assignment: parsed,
			option:     span{from: line[i].from, to: argument.to},
			argument:   argument,
		})
	}
	return found
}

// endOfBraces returns the end of the field that closes the brace with which the fields start.
func (m *Master) endOfBraces(fields logicalLine) int {
	depth := 0
	for _, field := range fields {
		depth += strings.Count(m.at(field), "{") - strings.Count(m.at(field), "}")
		if depth <= 0 {
			return field.to
		}
	}
	return fields.extent().to
}

func (m *Master) findOverride(service, name string) (override, bool) {
	for _, o := range slices.Backward(m.overrides(m.find(service))) {
		if o.name == name {
			return o, true
		}
	}
	return override{}, false
}

// Override returns the unexpanded value that a service gives a parameter with -o.
func (m *Master) Override(service, name string) (value string, isSet bool) {
	o, isSet := m.findOverride(service, name)
	return m.join(o.value), isSet
}

// SetOverride gives a parameter a value for one service. The value must be a list: outside of braces, its members are separated by
// commas instead of white space.
func (m *Master) SetOverride(service, name, value string) {
	o, isSet := m.findOverride(service, name)
	switch {
	case !isSet:
		m.addOverride(service, "-o "+formatOverride(name, value))
	case m.text[o.argument.from] == '{':
		m.rewrite(o.valueStart, o.value, split(value))
	default:
		m.replace(o.argument, formatOverride(name, value))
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
	endsService := func(o override) bool { return o.option.to == line.extent().to }
	if len(line) == columns || slices.ContainsFunc(m.overrides(line), endsService) {
		m.insertLine(m.physicalLines(line.extent()).to, "  "+option)
		return
	}
	m.insert(line[columns-1].to, " "+option)
}

// UnsetOverride removes every override of a parameter from a service.
func (m *Master) UnsetOverride(service, name string) {
	line := m.find(service)
	for _, o := range slices.Backward(m.overrides(line)) {
		if o.name == name {
			m.removeFields(line.within(o.option)...)
		}
	}
}

package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
)

// A Main is the text of main.cf, or of another file with lines of the form "name = value".
type Main struct {
	file
}

// ParseMain returns an editor for a text. It never touches lines that it does not understand.
func ParseMain(text []byte) *Main {
	return &Main{file: file{text: string(text)}}
}

// find returns the line that sets a parameter, or nil.
func (m *Main) find(name string) logicalLine {
	for _, line := range slices.Backward(m.logicalLines()) {
		if m.parseAssignment(line).name == name {
			return line
		}
	}
	return nil
}

// Value returns the unexpanded value of a parameter, with single blanks between its words.
func (m *Main) Value(name string) (value string, isSet bool) {
	line := m.find(name)
	return m.join(m.parseAssignment(line).value), line != nil
}

// Set gives a parameter a value. A new parameter goes to the end of the file.
func (m *Main) Set(name, value string) {
	line := m.find(name)
	if line == nil {
		m.insertLine(len(m.text), strings.TrimRight(name+" = "+value, " "))
		return
	}
	old := m.parseAssignment(line)
	m.rewrite(old.valueStart, old.value, split(value))
}

// Unset removes every occurrence of a parameter, so that it has its default. Comments stay.
func (m *Main) Unset(name string) {
	for line := m.find(name); line != nil; line = m.find(name) {
		m.removeFields(line...)
	}
}

// Members returns the members of a list, which are separated by commas or white space.
func (m *Main) Members(name string) []string {
	value, _ := m.Value(name)
	return dict.Words(value)
}

// AddMember adds a member to a list on a line of its own, unless the list has it.
func (m *Main) AddMember(name, member string) {
	if slices.Contains(m.Members(name), member) {
		return
	}
	if m.find(name) == nil {
		m.Set(name, "")
	}
	m.insertLine(m.physicalLines(m.find(name).extent()).to, "    "+member)
}

// RemoveMember removes a member without white space from a list, and the parameter if that was its last member.
func (m *Main) RemoveMember(name, member string) {
	if !slices.Contains(m.Members(name), member) {
		return
	}
	value, _ := m.Value(name)
	var remaining []string
	for _, field := range split(value) {
		others := slices.DeleteFunc(strings.Split(field, ","), func(word string) bool { return word == member })
		remaining = append(remaining, strings.Join(others, ","))
	}
	m.Set(name, strings.Join(remaining, " "))

	// An empty list is needed only to override an earlier one.
	earlier := ParseMain([]byte(m.text[:m.find(name).extent().from]))
	if len(m.Members(name)) == 0 && earlier.find(name) == nil {
		m.Unset(name)
	}
}

// Excerpt returns the lines that set a parameter as the file has them, or "".
func (m *Main) Excerpt(name string) string {
	line := m.find(name)
	if line == nil {
		return ""
	}
	return m.at(line.extent())
}

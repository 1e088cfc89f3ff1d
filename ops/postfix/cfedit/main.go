package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// A Main is the text of main.cf, or of another file with lines of the form "name = value".
type Main struct {
	file
}

// ParseMain returns an editor for a text. It never touches lines that it does not understand.
func ParseMain(text []byte) *Main {
	return &Main{text: string(text)}
}

// find returns the assignment that gives a parameter its value.
func (m *Main) find(name string) (assignment maincf.Assignment, isSet bool) {
	return maincf.ParseMain("", m.text).Find(name)
}

// Value returns the unexpanded value of a parameter, with single blanks between its words.
func (m *Main) Value(name string) (value string, isSet bool) {
	assignment, isSet := m.find(name)
	return assignment.Value, isSet
}

// Set gives a parameter a value. A new parameter goes to the end of the file.
func (m *Main) Set(name, value string) {
	old, isSet := m.find(name)
	if !isSet {
		m.insertLine(len(m.text), strings.TrimRight(name+" = "+value, " "))
		return
	}
	m.rewrite(old.ValueFrom, old.ValueWords, split(value))
}

// Unset removes every occurrence of a parameter, so that it has its default. Comments stay.
func (m *Main) Unset(name string) {
	for _, assignment := range slices.Backward(maincf.ParseMain("", m.text).Assignments) {
		if assignment.Name == name {
			m.removeFields(assignment.Words...)
		}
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
	if _, isSet := m.find(name); !isSet {
		m.Set(name, "")
	}
	list, _ := m.find(name)
	m.insertLine(m.physicalLines(list.Words.Extent()).To, "    "+member)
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
	list, _ := m.find(name)
	_, isSetEarlier := maincf.ParseMain("", m.text[:list.Words.Extent().From]).Find(name)
	if len(m.Members(name)) == 0 && !isSetEarlier {
		m.Unset(name)
	}
}

// Excerpt returns the lines that set a parameter as the file has them, or "".
func (m *Main) Excerpt(name string) string {
	assignment, isSet := m.find(name)
	if !isSet {
		return ""
	}
	return m.at(assignment.Words.Extent())
}

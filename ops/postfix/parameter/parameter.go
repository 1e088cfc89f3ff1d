// Package parameter lists the parameters of Postfix that traces and checks read, and has their defaults for hosts without
// Postfix.
package parameter

import (
	_ "embed"
	"maps"
	"strings"

	"postraft/dict"
)

// RecipientLimitSuffix follows the name of a transport in the parameter that limits its recipients per delivery.
const RecipientLimitSuffix = "_destination_recipient_limit"

var (
	//go:embed modelled.txt
	modelledText string

	//go:embed referenced.txt
	referencedText string

	modelled = parseList(modelledText)
)

// A list is the content of one of the embedded files.
type list struct {
	names    map[string]bool
	defaults map[string]string // lacks the names that have no fixed default
}

func parseList(text string) list {
	l := list{
		names:    make(map[string]bool),
		defaults: make(map[string]string),
	}
	for line := range dict.LogicalLines(strings.NewReader(text)) {
		if line.Comment {
			continue
		}
		name, value, hasDefault := strings.Cut(string(line.Text), "=")
		name = strings.TrimSpace(name)
		l.names[name] = true
		if hasDefault {
			l.defaults[name] = strings.Join(strings.Fields(value), " ")
		}
	}
	return l
}

// IsModelled reports whether a trace or a check reads a parameter.
func IsModelled(name string) bool {
	return modelled.names[name] || strings.HasSuffix(name, RecipientLimitSuffix)
}

// Defaults returns the unexpanded defaults of the modelled parameters, and of those to which they refer. The value of
// mail_version is the version that has these defaults. The map lacks the defaults that depend on the host, and belongs to
// the caller.
func Defaults() map[string]string {
	defaults := parseList(referencedText).defaults
	maps.Copy(defaults, modelled.defaults)
	return defaults
}

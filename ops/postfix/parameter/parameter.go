// Package parameter lists the parameters of Postfix that traces and checks read, and has their defaults for hosts without
// Postfix.
package parameter

import (
	_ "embed"
	"maps"
	"strings"

	"postraft/dict"
	"postraft/proxy/postcmd"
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

// A rename has the old name of a parameter, and the version of Postfix 3 that has introduced the new one.
type rename struct {
	oldName string
	minor   int
}

// renames lists, by their present names, the modelled parameters that Postfix has renamed since version 3.5.
//
// A version before the change ignores the new name. A later one reads only the new name, but takes its default from the old one.
var renames = map[string]rename{
	"postscreen_denylist_action":           {oldName: "postscreen_blacklist_action", minor: 6},
	"postscreen_dnsbl_allowlist_threshold": {oldName: "postscreen_dnsbl_whitelist_threshold", minor: 6},
	"lmtp_per_request_deadline":            {oldName: "lmtp_per_record_deadline", minor: 7},
	"smtp_per_request_deadline":            {oldName: "smtp_per_record_deadline", minor: 7},
	"smtpd_per_request_deadline":           {oldName: "smtpd_per_record_deadline", minor: 7},
}

// NameIn returns the name under which a version of Postfix, such as 3.5.25, reads the parameter with a present name.
func NameIn(version, name string) string {
	renamed, isRenamed := renames[name]
	if isRenamed && !postcmd.AtLeast(version, 3, renamed.minor) {
		return renamed.oldName
	}
	return name
}

// OldName returns the previous name of a parameter, if Postfix has renamed it.
func OldName(name string) (oldName string, isRenamed bool) {
	renamed, isRenamed := renames[name]
	return renamed.oldName, isRenamed
}

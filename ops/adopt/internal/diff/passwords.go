package diff

// A diff of main.cf shows unchanged lines around each change, and ends up in logs. Such a line may contain a password, so this file hides
// the values of the parameters that have passwords:
//
//	smtp_sasl_password_maps = hash:/etc/postfix/sasl, static:relay:secret   in the file
//	smtp_sasl_password_maps = hash:/etc/postfix/sasl, static:(hidden)       in the diff
//
// Invariant: in the value of a password parameter, every word is hidden except the name of a file or of a raft table. No line break is
// added or removed, so the line numbers of the diff stay right.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
)

const hidden = "(hidden)"

// disabledPassword matches a commented-out password setting, such as "#smtp_sasl_password_maps = static:relay:secret".
var disabledPassword = regexp.MustCompile(`(?m)^([ \t]*#.*?password.*?\b(?:static|inline):).*$`)

type passwordFilter struct {
	settings *observe.Settings

	// isPartOfPassword is a set of parameter names. For "smtp_sasl_password_maps = static:$login", it contains "login".
	isPartOfPassword map[string]bool
}

func newPasswordFilter(settings *observe.Settings) passwordFilter {
	f := passwordFilter{settings: settings, isPartOfPassword: map[string]bool{}}
	for _, parameter := range settings.Parameters {
		if hasPasswords(parameter.Name) {
			f.addReferences(parameter.Raw)
		}
	}
	return f
}

// hasPasswords reports whether the value of a parameter may contain a password. The suffixes are those of SQL and LDAP tables that are
// configured in main.cf.
func hasPasswords(name string) bool {
	return catalog.Named(name).Values == catalog.Password || strings.HasSuffix(name, "_password") || strings.HasSuffix(name, "_bind_pw")
}

// addReferences marks the parameters to which the secret words of a value refer, directly or through other parameters.
func (f passwordFilter) addReferences(value string) {
	secretWords := slices.DeleteFunc(dict.Words(value), f.isSafeToShow)
	for _, name := range maincf.References(strings.Join(secretWords, " ")) {
		if f.isPartOfPassword[name] {
			continue
		}
		f.isPartOfPassword[name] = true
		f.addReferences(f.settings.Parameter(name).Raw)
	}
}

// isSafeToShow reports whether a word names a table whose entries are stored elsewhere.
func (f passwordFilter) isSafeToShow(word string) bool {
	expanded, _ := f.settings.Expand(word) // A word that cannot be expanded is returned unchanged.
	tableType, name, _ := strings.Cut(dict.TrimProxy(expanded), ":")
	if tableType == "static" || !maincf.IsTable(tableType, name) {
		return false
	}
	return tableType == dict.RaftType || filepath.IsAbs(name)
}

// hide returns the text of main.cf or master.cf without its passwords. assignments are those of that text, in their order.
func (f passwordFilter) hide(text string, assignments []maincf.Assignment) string {
	var replacements []maincf.Replacement
	for _, assignment := range assignments {
		if !hasPasswords(assignment.Name) && !f.isPartOfPassword[assignment.Name] {
			continue
		}
		for _, span := range assignment.ValueWords {
			shown := f.hideList(text[span.From:span.To])
			replacements = append(replacements, maincf.Replacement{From: span.From, To: span.To, Text: shown})
		}
	}
	return disabledPassword.ReplaceAllString(maincf.Replace(text, replacements), "${1}"+hidden)
}

// hideList hides the secret members of a list that has commas, but no white space.
func (f passwordFilter) hideList(list string) string {
	words := strings.Split(list, ",")
	for i, word := range words {
		switch {
		case word == "" || f.isSafeToShow(word):
			continue
		case strings.HasPrefix(word, "static:"):
			words[i] = "static:" + hidden
		default:
			words[i] = hidden
		}
	}
	return strings.Join(words, ",")
}

func (f passwordFilter) hideInMain(text string) string {
	return f.hide(text, maincf.ParseMain("", text).Assignments)
}

func (f passwordFilter) hideInMaster(text string) string {
	var options []maincf.Assignment
	for _, service := range maincf.ParseMaster("", text).Services {
		options = append(options, service.Options...)
	}
	return f.hide(text, options)
}

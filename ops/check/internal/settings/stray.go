package settings

// This file finds text that a person does not see, or does not take for a part of a setting: a no-break space, a comment behind a value,
// quotes, and line ends that Postfix does not know. Their effect is an error that names something else, such as an unknown table type or a
// refused login.

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

var quotedWord = regexp.MustCompile(`^("[^"]*"|'[^']*')$`)

// checkStrayText checks the settings of one file. It never quotes a value, which may be a password.
func (c *Checker) checkStrayText(settings []maincf.Assignment) {
	for _, setting := range settings {
		if isQuotedSQL(setting) {
			continue
		}
		if lookalike := dict.Lookalike([]byte(setting.Name)); lookalike != "" {
			c.remark(setting, fmt.Sprintf("the %s is part of the name of this setting, so Postfix ignores it", lookalike), "type the line again")
		} else if stray, remedy := dict.StrayText(setting.Value); stray != "" {
			c.remark(setting, fmt.Sprintf("the %s is part of the value of %s", stray, setting.Name), remedy)
		}
	}
}

// isQuotedSQL reports whether the quotes of a value belong to the query that Postfix builds from it. select_field may be a constant,
// such as 'virtual', and any name in SQL may have double quotes.
func isQuotedSQL(setting maincf.Assignment) bool {
	switch setting.Name {
	case "select_field":
		return quotedWord.MatchString(setting.Value)
	case "table", "where_field":
		return quotedWord.MatchString(setting.Value) && setting.Value[0] == '"'
	default:
		return false
	}
}

// checkTableFiles checks the files of the SQL and LDAP tables, as far as they are readable.
func (c *Checker) checkTableFiles() {
	if c.TracerAfter.ReadFile == nil {
		return
	}
	for _, path := range c.tableFiles() {
		text, err := c.TracerAfter.ReadFile(path)
		if err != nil {
			continue // A missing file is reported with its table, and one with a password is often unreadable.
		}
		if err := mta.CheckEncoding(string(text)); err != nil {
			c.remark(maincf.Assignment{File: path, Line: 1}, err.Error(), "save it as UTF-8 with LF line ends")
			continue
		}
		parsed := maincf.ParseMain(path, string(text))
		for _, fault := range parsed.Faults {
			c.remark(maincf.Assignment{File: path, Line: fault.Line}, fault.Err.Error(), "correct the file")
		}
		c.checkStrayText(parsed.Assignments)
	}
}

// tableFiles returns the sorted paths of the files that describe SQL and LDAP tables.
func (c *Checker) tableFiles() []string {
	var paths []string
	for _, use := range conf.TablesOf(c.Config.UsedServices()) {
		typ, path, _ := strings.Cut(dict.TrimProxy(use.Table), ":")
		if slices.Contains([]string{"ldap", "mysql", "pgsql", "sqlite"}, typ) && filepath.IsAbs(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

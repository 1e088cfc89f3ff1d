package mysql

// Postfix's client library takes defaults from an option file, such as /etc/mysql/my.cnf:
//
//	[client]
//	socket = /run/mysqld/mysqld.sock
//	ssl-ca = /etc/mysql/ca.pem
//
// This file reads the same options, so that the agent reaches the same server in the same way.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/source/internal/tablecf"
)

// options has the options for a client, by name. A name has "-" in place of "_".
type options map[string]string

// readOptions reads option_file, or else the system's my.cnf. An empty option_group turns the latter off.
func readOptions(file *tablecf.File) (options, error) {
	group := file.Get("option_group")
	reader := optionReader{
		groups: []string{"client", "client-server", "client-mariadb", group},
		found:  options{},
	}
	if path := file.Get("option_file"); path != "" {
		if err := reader.read(path, 0); err != nil {
			return nil, fmt.Errorf("option_file: %w", err)
		}
		return reader.found, nil
	}

	if group != "" || !file.Has("option_group") {
		for _, path := range []string{"/etc/my.cnf", "/etc/mysql/my.cnf", "/usr/local/etc/my.cnf", "/usr/local/etc/mysql/my.cnf"} {
			reader.include(path, 0)
		}
	}
	return reader.found, nil
}

// isOn reports whether a boolean option is set. One without a value is on.
func (o options) isOn(name string) bool {
	value, ok := o[name]
	return ok && slices.Contains([]string{"", "1", "on", "true"}, strings.ToLower(value))
}

// An optionReader collects the options of some groups. The last mention of an option counts.
type optionReader struct {
	groups []string
	found  options
}

// include reads a file if it can. The client library also skips an unreadable one, because some files are for the server alone.
func (r optionReader) include(path string, depth int) {
	if depth < tablecf.MaxNesting {
		_ = r.read(path, depth+1)
	}
}

func (r optionReader) read(path string, depth int) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	isInGroup := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "!includedir"):
			dir := strings.TrimSpace(strings.TrimPrefix(line, "!includedir"))
			r.include(filepath.Join(dir, "my.cnf"), depth) // MariaDB's library reads no other file of the directory.
		case strings.HasPrefix(line, "!include"):
			r.include(strings.TrimSpace(strings.TrimPrefix(line, "!include")), depth)
		case strings.HasPrefix(line, "["):
			group, _, _ := strings.Cut(line[1:], "]")
			isInGroup = slices.Contains(r.groups, group)
		case isInGroup:
			// A comment needs no special case. It becomes an option that nobody asks for.
			name, value, _ := strings.Cut(line, "=")
			r.found[optionName(name)] = optionValue(value)
		}
	}
	return nil
}

// optionName returns the usual spelling of a name. The prefix "loose-" only tells a program to ignore an option that it does not know.
func optionName(text string) string {
	name := strings.ReplaceAll(strings.TrimSpace(text), "_", "-")
	return strings.TrimPrefix(name, "loose-")
}

// optionValue removes quotes, escapes and a comment.
func optionValue(text string) string {
	text = strings.TrimSpace(text)
	isQuoted := text != "" && (text[0] == '"' || text[0] == '\'') && strings.Contains(text[1:], text[:1])
	if isQuoted {
		text = text[1:strings.LastIndexByte(text, text[0])]
	} else if comment := strings.Index(strings.ReplaceAll(text, "\t", " "), " #"); comment >= 0 {
		text = strings.TrimSpace(text[:comment])
	}
	return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\s`, " ", `\t`, "\t", `\n`, "\n", `\r`, "\r").Replace(text)
}

package source

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mysqlOptions has what MySQL's option files say to a client. Names have "-" for "_".
type mysqlOptions map[string]string

// mysqlOptions reads option_file, or else the system's my.cnf. An empty option_group turns the latter off.
func (f *file) mysqlOptions() (mysqlOptions, error) {
	options := mysqlOptions{}
	group, hasGroup := f.settings["option_group"]
	groups := []string{"client", "client-server", "client-mariadb", group}
	if path := f.settings["option_file"]; path != "" {
		if err := options.read(path, groups, 0); err != nil {
			return nil, fmt.Errorf("option_file: %w", err)
		}
	} else if group != "" || !hasGroup {
		options.include([]string{"/etc/my.cnf", "/etc/mysql/my.cnf", "/usr/local/etc/my.cnf", "/usr/local/etc/mysql/my.cnf"},
			groups, 0)
	}
	return options, nil
}

// include reads files. Like the client library, it skips those that it cannot read: some are for the server alone.
func (o mysqlOptions) include(paths, groups []string, depth int) {
	if depth < maxNesting {
		for _, path := range paths {
			_ = o.read(path, groups, depth+1)
		}
	}
}

// read adds the options of these groups in a file. The last mention of an option counts.
func (o mysqlOptions) read(path string, groups []string, depth int) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	inGroup := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if dir, ok := strings.CutPrefix(line, "!includedir"); ok {
			o.include([]string{filepath.Join(strings.TrimSpace(dir), "my.cnf")}, groups, depth) // MariaDB reads no other
		} else if other, ok := strings.CutPrefix(line, "!include"); ok {
			o.include([]string{strings.TrimSpace(other)}, groups, depth)
		} else if rest, ok := strings.CutPrefix(line, "["); ok {
			group, _, _ := strings.Cut(rest, "]")
			inGroup = slices.Contains(groups, group)
		} else if inGroup { // a comment becomes an option that nobody asks for
			name, value, _ := strings.Cut(line, "=")
			o[strings.TrimPrefix(strings.ReplaceAll(strings.TrimSpace(name), "_", "-"), "loose-")] = optionValue(value)
		}
	}
	return nil
}

// optionValue removes quotes, escapes and a comment.
func optionValue(text string) string {
	text = strings.TrimSpace(text)
	if text != "" && (text[0] == '"' || text[0] == '\'') && strings.Contains(text[1:], text[:1]) {
		text = text[1:strings.LastIndexByte(text, text[0])]
	} else if i := strings.Index(strings.ReplaceAll(text, "\t", " "), " #"); i >= 0 {
		text = strings.TrimSpace(text[:i])
	}
	return strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\s`, " ", `\t`, "\t", `\n`, "\n", `\r`, "\r").Replace(text)
}

func (o mysqlOptions) isOn(name string) bool {
	value, ok := o[name]
	return ok && slices.Contains([]string{"", "1", "on", "true"}, strings.ToLower(value))
}

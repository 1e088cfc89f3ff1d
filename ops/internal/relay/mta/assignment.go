package mta

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"postraft/dict"
)

// A ConfigError is a fault in a line of main.cf or master.cf. Its text never quotes a value, which may be a password.
type ConfigError struct {
	File string // starts with the directory as the caller has named it
	Line int    // the first line of the logical line
	Err  error
}

func (e *ConfigError) Error() string {
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

func (e *ConfigError) Unwrap() error {
	return e.Err
}

// An assignment gives a parameter a value, in main.cf or with -o in master.cf.
type assignment struct {
	name  string
	value string // unexpanded
	file  string
	line  int
}

// place returns the file and the line.
func (a assignment) place() string {
	return fmt.Sprintf("%s:%d", a.file, a.line)
}

// fault returns an error in the value.
func (a assignment) fault(err error) error {
	return &ConfigError{
		File: a.file,
		Line: a.line,
		Err:  fmt.Errorf("%s: %w", a.name, err),
	}
}

// parseMainCF returns the assignments of main.cf in order, and the places of the lines that Postfix ignores because they
// are indented and continue nothing.
func (f configFiles) parseMainCF() (assignments []assignment, orphans []string, err error) {
	file := filepath.Join(f.dir, "main.cf")
	if err := checkEncoding(file, f.mainCF); err != nil {
		return nil, nil, err
	}
	if err := checkEncoding(filepath.Join(f.dir, "master.cf"), f.masterCF); err != nil {
		return nil, nil, err
	}
	for line, err := range dict.LogicalLines(strings.NewReader(f.mainCF)) {
		if err != nil {
			return nil, nil, &ConfigError{File: file, Line: max(line.Line, 1), Err: err}
		}
		name, value, found := strings.Cut(string(line.Text), "=")
		a := assignment{
			name:  strings.Trim(name, dict.Blanks),
			value: strings.Trim(value, dict.Blanks),
			file:  file,
			line:  line.Line,
		}
		switch {
		case line.Comment:
		case line.Orphan:
			orphans = append(orphans, a.place())
		case !found || a.name == "" || strings.ContainsAny(a.name, dict.Blanks):
			return nil, nil, &ConfigError{
				File: file,
				Line: line.Line,
				Err:  errors.New(`expected "name = value"; indent a line that continues the previous one`),
			}
		default:
			assignments = append(assignments, a)
		}
	}
	return assignments, orphans, nil
}

// checkEncoding returns a *ConfigError for a text that an editor has saved in a form which Postfix misreads.
func checkEncoding(file, text string) error {
	start := text[:min(len(text), 2)]
	switch {
	case start == "\xff\xfe" || start == "\xfe\xff" || strings.Contains(start, "\x00"):
		return &ConfigError{File: file, Line: 1, Err: errors.New("the file is in UTF-16, but Postfix reads only ASCII and UTF-8")}
	case strings.HasPrefix(text, "\ufeff"):
		return &ConfigError{File: file, Line: 1, Err: errors.New("the file starts with a byte order mark, which Postfix takes for text")}
	case strings.Contains(strings.TrimSpace(text), "\r") && !strings.Contains(text, "\n"):
		return &ConfigError{File: file, Line: 1, Err: errors.New("the lines end with a carriage return alone, so Postfix reads them as one")}
	default:
		return nil
	}
}

// parseOption returns the assignment of an option name=value of master.cf, with the line of the first service that has it.
func (f configFiles) parseOption(option string) assignment {
	name, value, _ := strings.Cut(option, "=")
	a := assignment{
		name:  name,
		value: value,
		file:  filepath.Join(f.dir, "master.cf"),
	}
	for line := range dict.LogicalLines(strings.NewReader(f.masterCF)) {
		_, afterName, found := strings.Cut(string(line.Text), name)
		if !line.Comment && found && strings.Contains(afterName, value) {
			a.line = line.Line
			break
		}
	}
	return a
}

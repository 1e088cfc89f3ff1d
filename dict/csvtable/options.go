package csvtable

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/htmlindex"

	"postraft/dict"
	"postraft/dict/budget"
)

// NoHeader is the value of Options.Header for a file without a header row.
const NoHeader = -1

// defaultValue is the value of every key in a file with one column.
const defaultValue = "OK"

// Duplicates says what Load makes of rows with the same key and different values. By default they are an error.
type Duplicates string

// JoinDuplicates makes one list of recipients from such rows.
const JoinDuplicates Duplicates = "join"

// Options control how CSV is read. The zero value infers everything from the file.
type Options struct {
	// Columns selects key, value, note and expires, in that order, each by its name in the header or its number from 1. An
	// empty or missing element means that the file has no such column. Key and value may have several columns, joined
	// with "+" or as a range: "2-5", or "2-" for the rest of the row.
	Columns []string

	// Value is the value of all keys. If Columns selects a value column, it only replaces empty cells.
	Value string

	Separator byte   // 0 means a comma, a semicolon or a tab, whichever the file uses
	Header    int    // the line of the header row, or NoHeader; the rows above it are skipped
	Encoding  string // of a file without a byte order mark, such as "windows-1252"

	// Only Load uses these.
	Duplicates Duplicates
	Dates      DateOrder

	// These have the same meaning as in dict.SourceOptions.
	Lenient bool
	NoFold  bool
	NoUTF8  bool
	Memory  *budget.Reservation
	Clock   dict.Clock

	// NoDurations refuses an expiry such as 7d, with which the same file would give another table each time.
	NoDurations bool
}

// OptionNames returns the names that Set accepts.
func OptionNames() []string {
	return []string{"columns", "value", "separator", "header", "encoding", "duplicates", "dates"}
}

// Set parses an option as it is written in a flag, a query parameter or postraft.cf.
func (o *Options) Set(name, value string) error {
	switch name {
	case "columns":
		return o.setColumns(value)
	case "value":
		if strings.TrimSpace(value) == "" {
			return errors.New("the value must not be empty")
		}
		o.Value = value
		return nil
	case "separator":
		return o.setSeparator(value)
	case "header":
		return o.setHeader(value)
	case "encoding":
		if _, err := htmlindex.Get(value); err != nil {
			return errors.New("want the name of an encoding, such as windows-1252, iso-8859-2 or shift_jis")
		}
		o.Encoding = value
		return nil
	case "duplicates":
		return o.setDuplicates(value)
	case "dates":
		if _, ok := dateOrders[DateOrder(value)]; !ok {
			return fmt.Errorf("want %s or %s", DayFirst, MonthFirst)
		}
		o.Dates = DateOrder(value)
		return nil
	}
	return fmt.Errorf("want one of the options %s", strings.Join(OptionNames(), ", "))
}

// IsCustomized reports whether one of the options that Set accepts has been set.
func (o Options) IsCustomized() bool {
	return o.Columns != nil || o.Value != "" || o.Separator != 0 || o.Header != 0 || o.Encoding != "" || o.Duplicates != "" || o.Dates != ""
}

func (o *Options) setColumns(list string) error {
	columns := strings.Split(list, ",")
	for i, column := range columns {
		columns[i] = strings.TrimSpace(column)
		if number, err := strconv.Atoi(columns[i]); err == nil && number < 1 {
			return errors.New("want column numbers from 1")
		}
	}
	if columns[0] == "" || len(columns) > fieldCount {
		return errors.New("want KEY[,VALUE[,NOTE[,EXPIRES]]], each the name or number of a column; KEY and VALUE may join several with +")
	}
	o.Columns = columns
	return nil
}

func (o *Options) setDuplicates(value string) error {
	if Duplicates(value) != JoinDuplicates {
		return fmt.Errorf("want %s", JoinDuplicates)
	}
	o.Duplicates = JoinDuplicates
	return nil
}

func (o *Options) setSeparator(name string) error {
	switch name {
	case "comma", ",":
		o.Separator = ','
	case "semicolon", ";":
		o.Separator = ';'
	case "tab", `\t`, "\t":
		o.Separator = '\t'
	case "pipe", "|":
		o.Separator = '|'
	default:
		return errors.New("want comma, semicolon, tab or pipe")
	}
	return nil
}

func (o *Options) setHeader(value string) error {
	if value == "none" {
		o.Header = NoHeader
		return nil
	}
	line, err := strconv.Atoi(value)
	if err != nil || line < 1 {
		return errors.New(`want the number of the header's line, or "none"`)
	}
	o.Header = line
	return nil
}

func formatError(line int, cause string, remedies ...dict.Remedy) error {
	return &dict.FormatError{Line: line, Cause: cause, Remedies: remedies}
}

func remedy(option, value, purpose string) dict.Remedy {
	return dict.Remedy{Option: option, Value: value, Purpose: purpose}
}

func (o Options) now() time.Time {
	if o.Clock == nil {
		return time.Now()
	}
	return o.Clock.Now()
}

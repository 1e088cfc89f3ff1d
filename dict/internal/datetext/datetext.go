// Package datetext reads dates and times as people and spreadsheets write them.
package datetext

import (
	"errors"
	"regexp"
	"strings"
	"time"
)

// An Order says how to read a date such as 01/02/2030.
type Order int

const (
	Unknown Order = iota
	DayFirst
	MonthFirst
)

// The errors of Parse.
var (
	ErrInvalid   = errors.New("not a date")
	ErrAmbiguous = errors.New("the order of day and month is ambiguous")
)

// These are layouts for package time.
var (
	certainLayouts = []string{
		"2006-1-2", "2006/1/2", "2006.1.2",
		"2-Jan-2006", "2-Jan-06", "2 Jan 2006", "2 January 2006", "Monday, 2 January 2006",
		"Jan 2, 2006", "January 2, 2006", "Monday, January 2, 2006",
	}
	dayFirstLayouts   = []string{"2/1/2006", "2.1.2006", "2-1-2006", "2/1/06", "2.1.06", "2-1-06"}
	monthFirstLayouts = []string{"1/2/2006", "1.2.2006", "1-2-2006", "1/2/06", "1.2.06", "1-2-06"}

	// shortYearFirstLayouts are never used to read a date. They only show that 31/01/30 has a second meaning.
	shortYearFirstLayouts = []string{"06/1/2", "06-1-2"}

	clockLayouts = []string{
		"15:04:05Z07:00", "15:04Z07:00", "15:04:05", "15:04", "15:04:05Z0700",
		"3:04:05PM", "3:04PM", "3:04:05PMZ07:00",
	}
)

// Parse returns the time that a text names. A date alone stands for the last second of that day. Without a zone, the location
// applies. With an Unknown order, the date must have only one meaning, or else be written with dots, which put the day first.
func Parse(text string, order Order, location *time.Location) (time.Time, error) {
	date, clock := split(text)
	day, err := parseDay(date, order)
	if err != nil {
		return time.Time{}, err
	}
	if clock == "" {
		nextDay := time.Date(day.Year(), day.Month(), day.Day()+1, 0, 0, 0, 0, location)
		return nextDay.Add(-time.Second), nil
	}
	for _, layout := range clockLayouts {
		parsed, err := time.ParseInLocation(time.DateOnly+" "+layout, day.Format(time.DateOnly)+" "+clock, location)
		if err == nil {
			return parsed, nil
		}
	}
	return time.Time{}, ErrInvalid
}

// OrderOf returns the order that a text proves, because it is a date in only that order.
func OrderOf(text string) Order {
	date, _ := split(text)
	if !needsOrder(date) {
		return Unknown
	}
	return readingsOf(date).provenOrder()
}

// dateShape matches the start of every date that Parse reads, and of dates with the name of a month in any language.
var dateShape = regexp.MustCompile(`^(?:(\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4})|` +
	`(?:\pL+, )?(?:\d{1,2}\.?[- ]\pL{3,10}\.?[- ](?:\d\d|[12]\d{3})|\pL{3,10}\.? \d{1,2},? [12]\d{3}))$`)

// Resembles reports whether a person would take a text for a date, even if Parse cannot read it.
func Resembles(text string) bool {
	if len(text) < len("1/1/30") || !strings.ContainsAny(text, "0123456789") {
		return false
	}
	date, _ := split(text)
	match := dateShape.FindStringSubmatch(date)
	if match == nil {
		return false
	}
	if isNumeric := match[1] != ""; !isNumeric {
		return true
	}
	_, err := parseDay(date, Unknown)
	return !errors.Is(err, ErrInvalid)
}

var (
	clockStart   = regexp.MustCompile(`[Tt,\s\pZ]+(\d{1,2}:\d\d)`)
	clockCleaner = strings.NewReplacer(" ", "", "\u00a0", "", "\u202f", "", "UTC", "Z", "GMT", "Z")
)

// split returns the date in a text, and the time of day in upper case and without spaces. The latter may be empty.
func split(text string) (date, clock string) {
	if !strings.Contains(text, ":") {
		return text, ""
	}
	match := clockStart.FindStringSubmatchIndex(text)
	if match == nil {
		return text, ""
	}
	return text[:match[0]], clockCleaner.Replace(strings.ToUpper(text[match[2]:]))
}

func parseDay(date string, order Order) (time.Time, error) {
	if !needsOrder(date) {
		day, ok := parseAs(date, certainLayouts)
		if !ok {
			return time.Time{}, ErrInvalid
		}
		return day, nil
	}

	r := readingsOf(date)
	if order == Unknown {
		order = r.provenOrder()
	}
	switch {
	case order == DayFirst && r.isDayFirst:
		return r.dayFirst, nil
	case order == MonthFirst && r.isMonthFirst:
		return r.monthFirst, nil
	case order != Unknown, !r.isDayFirst && !r.isMonthFirst:
		return time.Time{}, ErrInvalid
	case strings.Contains(date, "."), r.dayFirst.Equal(r.monthFirst) && !r.isYearFirst:
		return r.dayFirst, nil
	default:
		return time.Time{}, ErrAmbiguous
	}
}

// needsOrder reports whether a date has only numbers, and does not start with a full year.
func needsOrder(date string) bool {
	return strings.IndexAny(date, "-/.") <= len("31") && strings.Trim(date, "0123456789-/.") == ""
}

// readings are the meanings of a date that needs an order.
type readings struct {
	dayFirst   time.Time
	monthFirst time.Time

	isDayFirst   bool
	isMonthFirst bool
	isYearFirst  bool
}

func readingsOf(date string) readings {
	var r readings
	r.dayFirst, r.isDayFirst = parseAs(date, dayFirstLayouts)
	r.monthFirst, r.isMonthFirst = parseAs(date, monthFirstLayouts)
	_, r.isYearFirst = parseAs(date, shortYearFirstLayouts)
	return r
}

func (r readings) provenOrder() Order {
	switch {
	case r.isYearFirst, r.isDayFirst == r.isMonthFirst:
		return Unknown
	case r.isDayFirst:
		return DayFirst
	default:
		return MonthFirst
	}
}

// parseAs tries each layout. A year of two digits is in this century, because the dates of a table are expiries.
func parseAs(date string, layouts []string) (day time.Time, ok bool) {
	for _, layout := range layouts {
		day, err := time.Parse(layout, date)
		if err != nil {
			continue
		}
		if day.Year() < 2000 && !strings.Contains(layout, "2006") {
			day = day.AddDate(100, 0, 0)
		}
		return day, true
	}
	return time.Time{}, false
}

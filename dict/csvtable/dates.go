package csvtable

import (
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/dict/internal/datetext"
)

// A DateOrder says how to read a date such as 01/02/2030. The zero value takes the order from the other dates of the column.
type DateOrder string

const (
	DayFirst   DateOrder = "day-first"
	MonthFirst DateOrder = "month-first"
)

var dateOrders = map[DateOrder]datetext.Order{DayFirst: datetext.DayFirst, MonthFirst: datetext.MonthFirst}

// decideOrder returns the order of day and month in the expiries of the rows. It fails if they contradict each other, or if one of
// them needs an order that none proves.
func decideOrder(rows []Row, chosen DateOrder) (datetext.Order, error) {
	if chosen != "" {
		return dateOrders[chosen], nil
	}
	proofs := map[datetext.Order]Row{} // the first row that proves each order
	for _, row := range rows {
		order := datetext.OrderOf(row.Expires)
		if _, isProven := proofs[order]; !isProven {
			proofs[order] = row
		}
	}
	dayFirst, isDayFirst := proofs[datetext.DayFirst]
	monthFirst, isMonthFirst := proofs[datetext.MonthFirst]

	switch {
	case isDayFirst && isMonthFirst:
		return datetext.Unknown, formatError(monthFirst.Line, fmt.Sprintf(
			"the date %.40q has the month first, but %.40q on line %d has the day first: write all dates in one order",
			monthFirst.Expires, dayFirst.Expires, dayFirst.Line))
	case isDayFirst:
		return datetext.DayFirst, nil
	case isMonthFirst:
		return datetext.MonthFirst, nil
	}
	for _, row := range rows {
		if _, err := datetext.Parse(row.Expires, datetext.Unknown, time.UTC); errors.Is(err, datetext.ErrAmbiguous) {
			return datetext.Unknown, ambiguousDate(row)
		}
	}
	return datetext.Unknown, nil
}

func ambiguousDate(row Row) error {
	var remedies []dict.Remedy
	for _, order := range []DateOrder{DayFirst, MonthFirst} {
		date, err := datetext.Parse(row.Expires, dateOrders[order], time.UTC)
		if err == nil {
			remedies = append(remedies, remedy("dates", string(order), "if it is "+date.Format("2 January 2006")))
		}
	}
	cause := fmt.Sprintf("the date %.40q is ambiguous, and no other date shows the order of day and month", row.Expires)
	return formatError(row.Line, cause, remedies...)
}

// parseExpiry is dict.ParseExpiry for a column with a known order.
func parseExpiry(text string, order datetext.Order, now time.Time) (time.Time, error) {
	date, err := datetext.Parse(text, order, now.Location())
	if err == nil {
		return dict.ParseExpiry(date.Format(time.RFC3339Nano), now)
	}
	if datetext.OrderOf(text) != datetext.Unknown && datetext.OrderOf(text) != order {
		return time.Time{}, fmt.Errorf("expiry %.40q: day and month are not in the chosen order", text)
	}
	return dict.ParseExpiry(text, now)
}

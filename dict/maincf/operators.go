package maincf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

// compare evaluates a relational expression.
func compare(left, operator, right string) (bool, error) {
	orderOf := compareValues
	relation, isLevel := strings.CutSuffix(operator, "level")
	if isLevel {
		orderOf = compareLevels
	}
	order, err := orderOf(left, right)
	if err != nil {
		return false, err
	}

	switch relation {
	case "==":
		return order == 0, nil
	case "!=":
		return order != 0, nil
	case "<":
		return order < 0, nil
	case "<=":
		return order <= 0, nil
	case ">=":
		return order >= 0, nil
	case ">":
		return order > 0, nil
	default:
		return false, errors.New("the operator of a comparison is none of == != < <= >= >")
	}
}

// compareValues orders two numbers by their value, and anything else as text.
func compareValues(left, right string) (int, error) {
	if !isDigits(left) || !isDigits(right) {
		return strings.Compare(left, right), nil
	}
	a, leftErr := strconv.ParseInt(left, 10, 64)
	b, rightErr := strconv.ParseInt(right, 10, 64)
	if leftErr != nil || rightErr != nil {
		return 0, errors.New("a number in a comparison is too large")
	}
	return cmp.Compare(a, b), nil
}

func isDigits(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}

// compareLevels orders two compatibility levels.
func compareLevels(left, right string) (int, error) {
	a, err := parseLevel(left)
	if err != nil {
		return 0, err
	}
	b, err := parseLevel(right)
	if err != nil {
		return 0, err
	}
	return slices.Compare(a, b), nil
}

// ErrBadLevel means that an operand of "<level" or a similar operator is not a compatibility level.
var ErrBadLevel = errors.New("a compatibility level is not of the form 3, 3.6 or 3.6.1")

// parseLevel returns the major, minor and patch number of a compatibility level (compat_level.c).
func parseLevel(text string) ([]uint64, error) {
	bits := []int{43, 10, 10} // Postfix packs the numbers into a signed 64-bit integer.
	level := make([]uint64, 3)
	parts := strings.Split(text, ".")
	if len(parts) > len(level) {
		return nil, ErrBadLevel
	}
	for i, part := range parts {
		number, err := strconv.ParseUint(trimBlanks(part), 10, bits[i])
		if err != nil {
			return nil, ErrBadLevel
		}
		level[i] = number
	}
	return level, nil
}

// apply calls one of the functions that Postfix has since 3.11.
func apply(function, argument string) (string, error) {
	domains := idna.New(idna.MapForLookup(), idna.StrictDomainName(false))
	isASCII := !strings.ContainsFunc(argument, func(r rune) bool { return r >= utf8.RuneSelf })

	var result string
	var err error
	switch {
	case function == "domain_to_ascii" && isASCII:
		result = argument
	case function == "domain_to_ascii":
		result, err = domains.ToASCII(argument)
	case function == "domain_to_utf8":
		result, err = domains.ToUnicode(argument)
	default:
		return "", errors.New("a function is neither domain_to_ascii nor domain_to_utf8")
	}
	if err != nil || result == "" {
		return "", fmt.Errorf("the argument of %s is not a domain", function)
	}
	return result, nil
}

package config

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/frontend"
)

const (
	maxNodeName = 64

	// minRemoveAfter is longer than gossip needs to detect a failed member.
	minRemoveAfter = 5 * time.Second
)

var mailVersionSyntax = regexp.MustCompile(`^[0-9]+\.[0-9]+([.-].*)?$`)

type parser[T any] func(text string) (T, error)

// A value implements pflag.Value for one setting. An invalid text leaves it unchanged.
type value[T any] struct {
	target      *T
	parse       parser[T]
	placeholder string // shown in the help, such as DURATION
	accumulates bool   // Set appends to the list instead of replacing it
	text        string
}

// Set implements pflag.Value.
func (v *value[T]) Set(text string) error {
	if v.accumulates && v.text != "" {
		text = v.text + ", " + text
	}
	parsed, err := v.parse(text)
	if err != nil {
		return err
	}
	v.text = text
	*v.target = parsed
	return nil
}

// Type implements pflag.Value.
func (v *value[T]) Type() string {
	return v.placeholder
}

// String implements pflag.Value.
func (v *value[T]) String() string {
	return v.text
}

// single returns the value of a setting. If defaultText is empty, the default is the zero value.
func single[T any](target *T, placeholder, defaultText string, parse parser[T]) pflag.Value {
	v := &value[T]{target: target, parse: parse, placeholder: placeholder}
	if defaultText != "" {
		// Only the default node name, which is the host name, can be invalid. Load reports that.
		v.Set(defaultText)
	}
	return v
}

// list returns the value of a setting that is a list of words, and may be given repeatedly.
func list[T any](target *[]T, placeholder string, parseWord parser[T]) pflag.Value {
	parse := func(text string) ([]T, error) {
		var items []T
		for _, word := range dict.Words(text) {
			item, err := parseWord(word)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", word, err)
			}
			items = append(items, item)
		}
		return items, nil
	}
	return &value[[]T]{target: target, parse: parse, placeholder: placeholder, accumulates: true}
}

// addBool adds a flag that is off by default and needs no value on the command line.
func addBool(flags *pflag.FlagSet, target *bool, name, usage string) {
	flag := flags.VarPF(single(target, "yes|no", "false", parseBool), name, "", usage)
	flag.NoOptDefVal = "yes"
}

// text returns a parser that accepts any text that passes the checks.
func text(checks ...func(string) error) parser[string] {
	return func(text string) (string, error) {
		for _, check := range checks {
			if err := check(text); err != nil {
				return "", err
			}
		}
		return text, nil
	}
}

// number returns a parser for integers of at least minimum.
func number(minimum int) parser[int] {
	return func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < minimum {
			return 0, fmt.Errorf("want a number of at least %d", minimum)
		}
		return n, nil
	}
}

// duration returns a parser for durations of at least minimum.
func duration(minimum time.Duration) parser[time.Duration] {
	return func(text string) (time.Duration, error) {
		d, err := time.ParseDuration(text)
		if err != nil || d < minimum {
			return 0, fmt.Errorf("want a duration of at least %v, such as 500ms, 10s, 2m", minimum)
		}
		return d, nil
	}
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "yes", "true", "on", "1":
		return true, nil
	case "no", "false", "off", "0":
		return false, nil
	}
	return false, errors.New("want yes or no")
}

func parseLogLevel(text string) (slog.Level, error) {
	if err := oneOf("debug", "info", "warn", "error")(text); err != nil {
		return 0, err
	}
	var level slog.Level
	err := level.UnmarshalText([]byte(text))
	return level, err
}

// parseRemoveAfter parses a duration, or "never" as 0.
func parseRemoveAfter(text string) (time.Duration, error) {
	if text == "never" {
		return 0, nil
	}
	d, err := dict.ParseDuration(text)
	if err != nil || d != 0 && d < minRemoveAfter {
		return 0, fmt.Errorf("want never, or a duration of at least %v, such as 10m, 1d", minRemoveAfter)
	}
	return d, nil
}

// parseSize parses a number of bytes such as 100000, 512M or 2G.
func parseSize(text string) (int64, error) {
	digits := text
	shift := 0
	for i, unit := range []string{"K", "M", "G", "T"} {
		if strings.HasSuffix(text, unit) {
			digits = strings.TrimSuffix(text, unit)
			shift = 10 * (i + 1)
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 1 || n > math.MaxInt64>>shift {
		return 0, errors.New("want a size such as 100000, 512M or 2G")
	}
	return n << shift, nil
}

func oneOf(words ...string) func(string) error {
	return func(text string) error {
		if !slices.Contains(words, text) {
			return fmt.Errorf("want %s", strings.Join(words, ", "))
		}
		return nil
	}
}

// optional returns a check that also accepts the empty text.
func optional(check func(string) error) func(string) error {
	return func(text string) error {
		if text == "" {
			return nil
		}
		return check(text)
	}
}

func notEmpty(text string) error {
	if text == "" {
		return errors.New("must not be empty")
	}
	return nil
}

func checkNodeName(name string) error {
	if len(name) > maxNodeName || dict.CheckTableName(name) != nil {
		return fmt.Errorf("want 1 to %d of A-Z a-z 0-9 . _ -", maxNodeName)
	}
	return nil
}

// CheckSocketDir returns an error if the paths of the sockets in a run directory would be too long.
func CheckSocketDir(dir string) error {
	const maxLength = fsutil.MaxSocketPath - len("/"+frontend.HandoffSocket)
	if len(dir) > maxLength {
		return fmt.Errorf("longer than %d bytes: the paths of its sockets would not fit", maxLength)
	}
	return nil
}

func checkAddress(address string) error {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return errors.New("want ADDR:PORT")
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 {
		return errors.New("want a port from 1 to 65535")
	}
	return checkHost(host)
}

func checkHost(host string) error {
	if strings.ContainsAny(host, " \t/,[]") {
		return errors.New("want an address or a host name")
	}
	return nil
}

func checkMailVersion(version string) error {
	if !mailVersionSyntax.MatchString(version) {
		return errors.New("want a version such as 3.7.11")
	}
	return nil
}

var validHeaderName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func checkHeaderName(name string) error {
	if !validHeaderName.MatchString(name) {
		return errors.New("want the name of an HTTP header, such as X-Forwarded-Email")
	}
	return nil
}

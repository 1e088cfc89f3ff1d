package mta

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/internal/postfix/parameter"
)

// templates are the parameters that Postfix expands for each message, and postconf(1) not at all.
var templates = []string{
	"command_execution_directory", "default_rbl_reply", "forward_path", "luser_relay", "mailbox_command",
	"postscreen_expansion_filter", "postscreen_reject_footer", "smtpd_expansion_filter", "smtpd_reject_footer",
}

// An evaluator computes the parameters of an instance as "postconf -x" does.
type evaluator struct {
	files       configFiles
	absoluteDir string
	defaults    map[string]string
	mainCF      []assignment
	host        hostFacts

	assumed []string // sentences, without duplicates
}

func newEvaluator(files configFiles, postfix release) (*evaluator, error) {
	absoluteDir, err := filepath.Abs(files.dir)
	if err != nil {
		return nil, err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("get the name of this host: %w", err)
	}
	mainCF, orphans, err := files.parseMainCF()
	if err != nil {
		return nil, err
	}

	e := &evaluator{
		files:       files,
		absoluteDir: absoluteDir,
		defaults:    postfix.defaults,
		mainCF:      mainCF,
		host:        hostFacts{name: hostname, networks: interfaceNetworks()},
	}
	for _, place := range orphans {
		e.assume("%s has no effect, because it is indented and continues no line.", place)
	}
	return e, nil
}

// assume records a sentence.
func (e *evaluator) assume(format string, args ...any) {
	sentence := fmt.Sprintf(format, args...)
	if !slices.Contains(e.assumed, sentence) {
		e.assumed = append(e.assumed, sentence)
	}
}

// parameters is an expandFunc.
func (e *evaluator) parameters(options []string) (map[string]string, error) {
	s := e.newScope(options)
	if err := s.addHostDefaults(e.host); err != nil {
		return nil, err
	}

	// The assignments come first, so that an error is found where it was made.
	parameters := make(map[string]string, len(s.values))
	for _, a := range s.assignments {
		if s.assigned[a.name] != a || s.isUnsupported(a.name) {
			continue
		}
		value, err := e.evaluateAssignment(s, a)
		if err != nil {
			return nil, err
		}
		parameters[a.name] = value
	}
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if s.isAssigned(name) {
			continue
		}
		expansion, err := s.expand(name)
		if err != nil {
			return nil, err
		}
		parameters[name] = expansion.Text
	}

	for _, name := range []string{"myhostname", "mynetworks"} {
		if len(options) == 0 && !s.isAssigned(name) {
			e.assume("main.cf does not set %s, so it is %s, as on this host.", name, parameters[name])
		}
	}
	return parameters, nil
}

// evaluateAssignment returns the expanded value of an assignment, and records what that assumes.
func (e *evaluator) evaluateAssignment(s *scope, a assignment) (string, error) {
	expansion, err := s.expand(a.name)
	_, hasDefault := e.defaults[a.name]
	isRead := parameter.IsModelled(a.name) || s.isRestrictionClass(a.name)
	if err != nil && !hasDefault && !isRead {
		e.assume("Postfix does not use %s, which cannot be expanded (%v).", a.name, err)
		return "", nil
	}
	if err != nil {
		return "", err
	}

	for _, name := range expansion.Undefined {
		referrer, isWritten := s.referrerOf(name)
		if isRead && isWritten {
			e.assume("$%s in %s is empty, because it is not set and has no known default.", name, referrer.place())
		}
	}
	return expansion.Text, nil
}

// A scope has the unexpanded parameters that one service sees.
type scope struct {
	defaults    map[string]string
	assignments []assignment          // in order
	assigned    map[string]assignment // the last one for each name
	values      map[string]string     // those of the assignments, or else the defaults
}

// newScope returns the parameters as they are with the given name=value options.
func (e *evaluator) newScope(options []string) *scope {
	s := &scope{
		defaults:    e.defaults,
		assignments: slices.Clone(e.mainCF),
		assigned:    make(map[string]assignment),
		values:      maps.Clone(e.defaults),
	}
	s.setLiteral("config_directory", e.absoluteDir)
	for _, option := range options {
		s.assignments = append(s.assignments, e.files.parseOption(option))
	}
	for _, a := range s.assignments {
		s.assigned[a.name] = a
		s.values[a.name] = a.value
	}
	return s
}

// setLiteral gives a parameter a value in which "$" has no special meaning.
func (s *scope) setLiteral(name, value string) {
	s.values[name] = strings.ReplaceAll(value, "$", "$$")
}

func (s *scope) isAssigned(name string) bool {
	_, ok := s.assigned[name]
	return ok
}

// isUnsupported reports whether a trace would read a parameter that this version of Postfix ignores.
func (s *scope) isUnsupported(name string) bool {
	_, hasDefault := s.defaults[name]
	if hasDefault || !parameter.IsModelled(name) || slices.Contains(hostParameters, name) {
		return false
	}
	// The name of a transport makes a parameter, and so does a reference, such as that of a default to a previous name.
	if strings.HasSuffix(name, parameter.RecipientLimitSuffix) {
		return false
	}
	for _, value := range s.values {
		if slices.Contains(maincf.References(value), name) {
			return false
		}
	}
	return true
}

func (s *scope) isRestrictionClass(name string) bool {
	classes, err := s.expand("smtpd_restriction_classes")
	return err == nil && slices.Contains(dict.Words(classes.Text), name)
}

// referrerOf returns the first assignment that refers to a name.
func (s *scope) referrerOf(name string) (referrer assignment, ok bool) {
	for _, a := range s.assignments {
		if s.assigned[a.name] == a && slices.Contains(maincf.References(a.value), name) {
			return a, true
		}
	}
	return assignment{}, false
}

// expand returns the value of a parameter. Like postconf(1), it collapses white space.
func (s *scope) expand(name string) (maincf.Expansion, error) {
	expansion := maincf.Expansion{Text: s.values[name]}
	if !slices.Contains(templates, name) {
		var err error
		expansion, err = maincf.ExpandValue(s.values[name], s.lookup)
		if err != nil {
			return maincf.Expansion{}, s.locate(name, err)
		}
	}
	words := strings.FieldsFunc(expansion.Text, func(r rune) bool { return strings.ContainsRune(dict.Blanks, r) })
	expansion.Text = strings.Join(words, " ")
	return expansion, nil
}

func (s *scope) lookup(name string) (value string, defined bool) {
	value, defined = s.values[name]
	return value, defined
}

// locate attributes an error in the expansion of a parameter to the assignment that has caused it.
func (s *scope) locate(name string, err error) error {
	suspects := []string{name}
	inner, isInner := errors.AsType[*maincf.ValueError](err)
	if isInner {
		suspects = []string{inner.Name, name}
		err = inner.Err
	}
	if errors.Is(err, maincf.ErrBadLevel) {
		// Several defaults compare that parameter.
		suspects = slices.Insert(suspects, 1, "compatibility_level")
	}
	for _, suspect := range suspects {
		if s.isAssigned(suspect) {
			return s.assigned[suspect].fault(err)
		}
	}

	// A default is at fault only through the parameters to which it refers.
	for _, reference := range maincf.References(s.values[suspects[0]]) {
		if s.isAssigned(reference) {
			return s.assigned[reference].fault(err)
		}
	}
	return fmt.Errorf("expand the default of %s: %w", name, err)
}

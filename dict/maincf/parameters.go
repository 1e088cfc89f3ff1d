package maincf

// This file gives parameters their values as a daemon does: an option of its service overrides main.cf, which overrides the default.
// References are expanded last, so an option also changes each parameter that refers to it.

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// templates are the parameters that Postfix expands for each message, and postconf(1) not at all.
var templates = []string{
	"command_execution_directory", "default_rbl_reply", "forward_path", "luser_relay", "mailbox_command",
	"postscreen_expansion_filter", "postscreen_reject_footer", "smtpd_expansion_filter", "smtpd_reject_footer",
}

// Defaults are the values that the parameters of an instance have without an assignment. They are immutable.
type Defaults struct {
	values map[string]string
	host   hostFacts
}

// NewDefaults returns the defaults of an instance on this host. builtin has those of Postfix, as "postconf -d" prints them.
func NewDefaults(configDir string, builtin map[string]string) (Defaults, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return Defaults{}, fmt.Errorf("get the name of this host: %w", err)
	}
	values := map[string]string{}
	maps.Copy(values, builtin)
	values["config_directory"] = quote(configDir)
	return Defaults{
		values: values,
		host:   hostFacts{name: hostname, networks: interfaceNetworks()},
	}, nil
}

// With returns the parameters after some assignments, of which a later one overrides an earlier one.
func (d Defaults) With(assignments []Assignment) (*Parameters, error) {
	p := &Parameters{
		assigned: map[string]Assignment{},
		values:   maps.Clone(d.values),
	}
	for _, assignment := range assignments {
		p.assigned[assignment.Name] = assignment
		p.values[assignment.Name] = assignment.Value
	}
	if err := p.addHostDefaults(d.host); err != nil {
		return nil, err
	}
	return p, nil
}

// Parameters are the parameters that one daemon sees. They are immutable.
type Parameters struct {
	assigned map[string]Assignment
	values   map[string]string // unexpanded
}

// Expand returns the value of a parameter as "postconf -x" prints it. That of an unknown one is empty. The error is an *Error, which
// names the assignment at fault, unless no assignment has caused it.
func (p *Parameters) Expand(name string) (Expansion, error) {
	expansion := Expansion{Text: p.values[name]}
	if !slices.Contains(templates, name) {
		var err error
		expansion, err = ExpandValue(p.values[name], p.lookup)
		if err != nil {
			return Expansion{}, p.locate(name, err)
		}
	}
	expansion.Text = strings.Join(strings.FieldsFunc(expansion.Text, isBlank), " ")
	return expansion, nil
}

func (p *Parameters) lookup(name string) (value string, defined bool) {
	value, defined = p.values[name]
	return value, defined
}

func (p *Parameters) isAssigned(name string) bool {
	_, ok := p.assigned[name]
	return ok
}

// locate attributes an error in the expansion of a parameter to the assignment that has caused it.
func (p *Parameters) locate(name string, err error) error {
	suspects := []string{name}
	inner, isInner := errors.AsType[*ValueError](err)
	if isInner {
		suspects = []string{inner.Name, name}
		err = inner.Err
	}
	if errors.Is(err, ErrBadLevel) {
		// Several defaults compare that parameter.
		suspects = slices.Insert(suspects, 1, "compatibility_level")
	}
	// A default is at fault only through the parameters to which it refers.
	suspects = append(suspects, References(p.values[suspects[0]])...)

	for _, suspect := range suspects {
		if p.isAssigned(suspect) {
			return p.assigned[suspect].fault(err)
		}
	}
	return fmt.Errorf("expand the default of %s: %w", name, err)
}

// quote returns a value that expands to the given text.
func quote(text string) string {
	return strings.ReplaceAll(text, "$", "$$")
}

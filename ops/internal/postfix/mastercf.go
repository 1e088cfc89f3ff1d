package postfix

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/route"
	"postraft/proxy"
)

var (
	// inboundService matches the name/type of a service that receives mail from outside: one on
	// port 25, or one to which postscreen(8) passes its clients.
	inboundService = regexp.MustCompile(`(^|:)(smtp|25)/inet$|/pass$`)

	// loopbackService matches the name/type of a service that listens only on a loopback address.
	loopbackService = regexp.MustCompile(`^(127\.|localhost:|\[::1\])`)

	// smtpdParameter matches the parameters that only smtpd(8) reads on the path of a message.
	smtpdParameter = regexp.MustCompile(`^(smtpd_.*|.*_code|mynetworks|content_filter|receive_override_options|soft_bounce|` +
		`(local|relay)_recipient_maps|(cleanup|rewrite)_service_name)$`)
)

// applyMasterCF adds to config what master.cf says: the available transports, the SMTP service for
// inbound mail, and the effect of the "-o" options of the daemons that handle a message.
func applyMasterCF(ctx context.Context, dir string, config *route.Postfix) error {
	fields, err := proxy.Postconf(ctx, dir, "-F")
	if err != nil {
		return err
	}
	options, err := proxy.Postconf(ctx, dir, "-P")
	if err != nil {
		return err
	}
	for field := range fields {
		if name, ok := strings.CutSuffix(field, "/unix/command"); ok {
			config.Transports = append(config.Transports, name)
		}
	}

	smtpd := chooseSMTPService(fields)
	config.Screened = strings.HasSuffix(smtpd, "/pass")
	if smtpd != "" {
		config.Service = "the service " + smtpd + " of " + dir
	}

	overrides := serviceOverrides{dir: dir, options: options, mainCF: maps.Clone(config.Parameters)}
	if err := overrides.apply(ctx, config, smtpd, true); err != nil {
		return err
	}
	// The options of the SMTP service may have selected other cleanup and rewrite services.
	for _, parameter := range []string{"cleanup_service_name", "rewrite_service_name"} {
		if err := overrides.apply(ctx, config, config.Parameters[parameter]+"/unix", false); err != nil {
			return err
		}
	}
	return nil
}

// chooseSMTPService returns the name/type of the smtpd(8) service that most likely receives mail from
// outside, or "" if there is none. fields is the output of "postconf -F".
func chooseSMTPService(fields map[string]string) string {
	var services []string
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		service, isCommand := strings.CutSuffix(field, "/command")
		program, _, _ := strings.Cut(fields[field], " ")
		if isCommand && program == "smtpd" {
			services = append(services, service)
		}
	}
	if len(services) == 0 {
		return ""
	}

	// Port 25 is preferred, then a public address, then the service with the fewest options.
	return slices.MinFunc(services, func(a, b string) int {
		return cmp.Or(
			preferTrue(inboundService.MatchString(a), inboundService.MatchString(b)),
			preferTrue(!loopbackService.MatchString(a), !loopbackService.MatchString(b)),
			cmp.Compare(len(fields[a+"/command"]), len(fields[b+"/command"])),
		)
	})
}

// preferTrue is a comparison function that orders true before false.
func preferTrue(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}

// serviceOverrides evaluates the "-o" options of the services in master.cf.
type serviceOverrides struct {
	dir     string
	options map[string]string // output of "postconf -P": service/type/parameter = value
	mainCF  map[string]string // the parameters without any option
}

// apply records the effect of one service's options in config.
//
// The SMTP service's own parameters replace those of main.cf. Any other parameter that an option
// changes is recorded in Overridden, because the daemons then disagree about its value.
func (o serviceOverrides) apply(ctx context.Context, config *route.Postfix, service string, isSMTPService bool) error {
	var args []string
	for option, value := range o.options {
		if name, ok := strings.CutPrefix(option, service+"/"); ok {
			args = append(args, "-o", name+"="+value)
		}
	}
	if len(args) == 0 {
		return nil
	}

	// All parameters are expanded again, because others may refer to the overridden ones.
	parameters, err := proxy.Postconf(ctx, o.dir, append(args, "-x")...)
	if err != nil {
		return err
	}
	for name, value := range parameters {
		if smtpdParameter.MatchString(name) {
			if isSMTPService {
				config.Parameters[name] = value
			}
		} else if value != o.mainCF[name] {
			config.Overridden[name] = service
		}
	}
	return nil
}

package pgsql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// withoutPassword replaces an error of pgx.ParseConfig, whose text may have the password.
func withoutPassword(err error) error {
	if fileErr, isAboutFile := errors.AsType[*fs.PathError](err); isAboutFile {
		return fmt.Errorf("cannot read the file for sslrootcert, sslcert or sslkey: %w", fileErr)
	}
	return errors.New("cannot parse hosts, user, password or dbname")
}

// parseConnectionString is pgx.ParseConfig with libpq's keyword hostaddr. That gives the address to connect to for each host. The name
// of the host then serves only to verify its certificate.
func parseConnectionString(text string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(text)
	if err != nil {
		return nil, withoutPassword(err)
	}
	hostaddr := config.RuntimeParams["hostaddr"]
	if hostaddr != "" && strings.HasPrefix(config.Host, "/") {
		// The text names no host, or the directory of a socket. For these, pgx would use neither TCP nor TLS.
		config, err = pgx.ParseConfig(withKeyword(text, "host", hostaddr))
		if err != nil {
			return nil, withoutPassword(err)
		}
	}
	delete(config.RuntimeParams, "hostaddr")
	if hostaddr == "" {
		return config, nil
	}

	addresses, err := addressesByHost(config, strings.Split(hostaddr, ","))
	if err != nil {
		return nil, err
	}
	lookUp := config.LookupFunc
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		if len(addresses[host]) > 0 {
			return addresses[host], nil
		}
		return lookUp(ctx, host)
	}
	return config, nil
}

// addressesByHost pairs the items of hostaddr with the hosts. An empty item leaves its host to the resolver.
func addressesByHost(config *pgx.ConnConfig, items []string) (map[string][]string, error) {
	type server struct {
		host string
		port uint16
	}
	servers := []server{{host: config.Host, port: config.Port}}
	for _, fallback := range config.Fallbacks {
		servers = append(servers, server{host: fallback.Host, port: fallback.Port})
	}
	// pgx lists a server twice if it may be tried with and without TLS. That cannot be told from a host that is repeated.
	servers = slices.Compact(servers)
	if len(servers) == 1 {
		servers = slices.Repeat(servers, len(items))
	}
	if len(servers) != len(items) {
		return nil, fmt.Errorf("hostaddr has %d addresses for %d hosts", len(items), len(servers))
	}

	addresses := map[string][]string{}
	for i, item := range items {
		if item == "" {
			continue
		}
		if _, err := netip.ParseAddr(item); err != nil {
			return nil, errors.New("hostaddr must have numeric IP addresses")
		}
		addresses[servers[i].host] = append(addresses[servers[i].host], item)
	}
	return addresses, nil
}

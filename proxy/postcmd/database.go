package postcmd

import (
	"context"
	"maps"
	"strings"

	"postraft/dict"
)

// DatabaseType returns the type as which Postfix opens a table. Since 3.11, non_bdb_migration_level can redirect hash and
// btree to other types, which have other files.
func (postfix Postfix) DatabaseType(ctx context.Context, table dict.Name) (string, error) {
	parameter := dict.DatabaseTypeOf(table.Type).RedirectParameter
	if parameter == "" {
		return table.Type, nil
	}
	out, said, err := postfix(ctx, "postconf", nil, "-x", "non_bdb_migration_level", "non_bdb_custom_mapping", parameter)
	if err != nil {
		return "", CommandError("postconf", said, err)
	}
	return postfix.redirect(ctx, table, maps.Collect(ParsePostconf(string(out))))
}

// AskDatabaseType is like Postfix.DatabaseType for the instance in configDir. Like AskPostfix, it works while master.cf has a fault.
func AskDatabaseType(ctx context.Context, configDir string, table dict.Name) (string, error) {
	parameter := dict.DatabaseTypeOf(table.Type).RedirectParameter
	if parameter == "" {
		return table.Type, nil
	}
	parameters, err := readParameters(ctx, "postconf", configDir, nil)
	if err != nil {
		return "", err
	}
	values := map[string]string{}
	for _, name := range []string{"mail_version", "non_bdb_migration_level", "non_bdb_custom_mapping", parameter} {
		expansion, err := parameters.Expand(name)
		if err != nil {
			return "", err
		}
		values[name] = expansion.Text
	}
	if !AtLeast(values["mail_version"], 3, 11) {
		return table.Type, nil
	}
	return Commands(configDir).redirect(ctx, table, values)
}

// redirect returns the type of a hash or btree table, given the values of the parameters that decide it.
func (postfix Postfix) redirect(ctx context.Context, table dict.Name, values map[string]string) (string, error) {
	level := values["non_bdb_migration_level"]
	if level == "" || strings.EqualFold(level, "disable") {
		return table.Type, nil
	}
	if mapping := values["non_bdb_custom_mapping"]; mapping != "" {
		for _, key := range []string{table.String(), table.Type} {
			typ, found, err := postfix.Lookup(ctx, mapping, key)
			if err != nil || found {
				return strings.TrimSpace(typ), err
			}
		}
	}
	return values[dict.DatabaseTypeOf(table.Type).RedirectParameter], nil
}

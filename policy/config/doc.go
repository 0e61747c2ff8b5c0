// Package config reads the configuration of a node, from an Erlang .config file or from YAML. Both
// can say the same.
//
// The content of a file decides which syntax it has. An Erlang file is one list with two kinds of
// entries: {Application, [{Key, Value}]}, and "file.config", which includes another file. regent
// uses the sections kernel and regent. It keeps the other sections as the environment of their
// applications. A YAML file is one mapping. Its key application_env has the content of Erlang's
// other sections.
//
//	Erlang                                     YAML
//	{kernel, [{distributed, [...]}]}           distributed
//	{kernel, [{sync_nodes_mandatory, [...]}]}  sync: {mandatory: ...}
//	{kernel, [{sync_nodes_optional, [...]}]}   sync: {optional: ...}
//	{kernel, [{sync_nodes_timeout, Ms}]}       sync: {timeout: ...}
//	{kernel, [{permissions, [...]}]}           permissions
//	{kernel, [{net_ticktime, Seconds}]}        net_ticktime
//	{regent, [{KEY, ...}]}                     KEY: rules, hosts, ports, addresses, lease, kv_outage, servers, arbiter, apps, allow_exec, cookies
//	{APP, [{Key, Value}]}                      application_env: {APP: {KEY: VALUE}}
//
// docs/configuration.md lists all keys, with values, defaults and meanings. The key rules changes
// some of the defaults.
//
// In Erlang, a mapping is a list of pairs or a map. A string may be a string, a binary or an atom.
// Durations are milliseconds in Erlang (net_ticktime: seconds, as in OTP) and Go durations in YAML.
// Both know infinity.
//
// Several files are merged key by key, and the last one wins. An included file counts at the place
// of its name. How values are merged:
//
//   - Keys of kernel and of other applications are replaced as a whole, as in OTP.
//   - hosts, addresses, ports and apps are merged entry by entry.
//   - The keys of an app are merged one by one; its env, stop and restart entry by entry.
//
// Within one file, a repeated application, app, node or key is an error.
//
// Some values are passed on as JSON: args, arguments of start phases, and the environment of other
// applications. Atoms, binaries, strings and lists of printable Latin-1 characters become strings,
// but the atoms true, false and null become JSON's own. Tuples and lists become arrays, also lists
// of pairs. Maps become objects.
//
// To add a key of an app, see [App]. To add another key, see [Config].
//
// Load returns all errors that it finds as [Diagnostics]. Config.Warnings has settings that are
// legal but have no effect. Columns count characters from 1. This package does no I/O: files come
// from a [Reader].
package config

// Package empty links quickly.
package empty

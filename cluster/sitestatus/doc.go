// Package sitestatus has the part of a cluster's status that describes its role among the sites of a region.
package sitestatus

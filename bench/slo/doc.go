// Package slo generates weeks of the counters that SLO rules read, and has such rules in the shapes that Sloth and Pyrra write. It also
// has two families of graphs: those that join one namespace with the pods of all, and those with anchored or smoothed ranges.
//
// Each instance counts its requests by status twice: under labels that stay, with a restart every five days, and under the name of a
// pod that is replaced daily. A recorded ratio of errors has all digits of a float. The pods for the joins exist only for the last hours.
package slo

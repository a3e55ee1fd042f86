/** A cluster for the tests of an application. */
package com.example.holdfast.testing;

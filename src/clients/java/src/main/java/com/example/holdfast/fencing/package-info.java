/** Lets a resource reject stale lock holders. */
package com.example.holdfast.fencing;

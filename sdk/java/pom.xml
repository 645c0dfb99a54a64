<?xml version="1.0" encoding="UTF-8"?>
<!-- This describes the jar for Maven and Gradle. tools/javasdk builds the jar, and sets the version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>rollcall</groupId>
  <artifactId>rollcall-sdk</artifactId>
  <version>@VERSION@</version>
  <name>Rollcall SDK</name>
  <description>Presence for Android apps and for backends on the JVM, from a Rollcall node.</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>
    </license>
  </licenses>
  <dependencies>
    <!-- From version 5 on, Maven needs another artifact than Android does. An app that names version 5 gets that. -->
    <dependency>
      <groupId>com.squareup.okhttp3</groupId>
      <artifactId>okhttp</artifactId>
      <version>4.12.1</version>
    </dependency>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <version>2.15.0</version>
    </dependency>
  </dependencies>
</project>

<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
    xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
    xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>io.github.caddylock</groupId>
    <artifactId>caddylock-parent</artifactId>
    <version>0.21.0</version>
  </parent>

  <artifactId>caddylock-client</artifactId>
  <name>caddylock client</name>
  <description>Distributed locks with leases and fencing tokens from a caddylock server.</description>

  <dependencies>
    <dependency>
      <groupId>org.xerial</groupId>
      <artifactId>sqlite-jdbc</artifactId>
      <version>3.54.1.0</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>net.bytebuddy</groupId>
      <artifactId>byte-buddy</artifactId>
      <version>1.18.3</version>
      <scope>test</scope>
    </dependency>
    <!-- The compiler warns about Byte Buddy's classes without their annotations. -->
    <dependency>
      <groupId>com.google.code.findbugs</groupId>
      <artifactId>findbugs-annotations</artifactId>
      <version>3.0.1</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <profiles>
    <!-- PIT, which takes its JUnit plugin only from a POM. See test/mutants/README.md. -->
    <profile>
      <id>pit</id>
      <build>
        <defaultGoal>test-compile pitest:mutationCoverage</defaultGoal>
        <plugins>
          <plugin>
            <groupId>org.pitest</groupId>
            <artifactId>pitest-maven</artifactId>
            <version>1.30.2</version>
            <configuration>
              <!-- These tests are slow, or need a server. -->
              <excludedTestClasses>
                <param>*.BlockedWriteTest</param>
                <param>*.ListeningFakeTest</param>
                <param>*.Nested*</param>
                <param>*.RealServerTest</param>
                <param>*.RecoveryTest</param>
                <param>*.SeededSpreadTest</param>
                <param>*.TlsTest</param>
                <param>*.TroubleTest</param>
                <param>*.fence.*</param>
                <param>*.net.*</param>
              </excludedTestClasses>
              <targetTests>io.github.caddylock.*Test</targetTests>
              <jvmArgs>-XX:TieredStopAtLevel=1,-XX:+UseSerialGC,-Xmx512m</jvmArgs>
              <outputFormats>HTML,XML</outputFormats>
            </configuration>
            <dependencies>
              <dependency>
                <groupId>org.pitest</groupId>
                <artifactId>pitest-junit5-plugin</artifactId>
                <version>1.2.3</version>
              </dependency>
            </dependencies>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>

// Runs Hadoop's FileSystem contract tests through webhdfs://, and prints one line for each:
//
//     RESULT SUITE.TEST passed|skipped|failed [CAUSE]
//
// Contracts URI|hdfs [SUITE...]. With `hdfs` it starts a MiniDFSCluster as the reference.

import static org.apache.hadoop.fs.contract.ContractOptions.*;

import module java.base;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSMainOperationsBaseTest;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FileSystemContractBaseTest;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.contract.*;
import org.apache.hadoop.hdfs.MiniDFSCluster;
import org.junit.jupiter.api.BeforeEach;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

public final class Contracts {
  private static URI uri;

  private static FileSystem open() throws IOException {
    return FileSystem.newInstance(uri, new Configuration());
  }

  /** What HDFS promises. A test of a feature that is not named here is skipped. */
  private static final class Contract extends AbstractFSContract {
    private static final List<String> FEATURES = List.of(
        IS_CASE_SENSITIVE, SUPPORTS_APPEND, SUPPORTS_ATOMIC_DIRECTORY_DELETE, SUPPORTS_ATOMIC_RENAME,
        SUPPORTS_BLOCK_LOCALITY, SUPPORTS_CONCAT, SUPPORTS_CONTENT_CHECK, SUPPORTS_GETFILESTATUS,
        SUPPORTS_SEEK, SUPPORTS_SETTIMES, SUPPORTS_STRICT_EXCEPTIONS, SUPPORTS_UNIX_PERMISSIONS,
        REJECTS_SEEK_PAST_EOF, RENAME_RETURNS_FALSE_IF_DEST_EXISTS,
        RENAME_RETURNS_FALSE_IF_SOURCE_MISSING, TEST_ROOT_TESTS_ENABLED);

    Contract(Configuration configuration) {
      super(configuration);
      FEATURES.forEach(feature -> configuration.setBoolean(getConfKey(feature), true));
      configuration.setInt(getConfKey(TEST_RANDOM_SEEK_COUNT), 50);
    }

    @Override public FileSystem getTestFileSystem() throws IOException {
      return FileSystem.get(uri, getConf());
    }

    @Override public String getScheme() { return uri.getScheme(); }

    @Override public Path getTestPath() { return new Path("/test/contract"); }
  }

  public static final class Append extends AbstractContractAppendTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class BulkDelete extends AbstractContractBulkDeleteTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Concat extends AbstractContractConcatTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class ContentSummary extends AbstractContractContentSummaryTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Create extends AbstractContractCreateTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Delete extends AbstractContractDeleteTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class GetFileStatus extends AbstractContractGetFileStatusTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Mkdir extends AbstractContractMkdirTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Open extends AbstractContractOpenTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Rename extends AbstractContractRenameTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class RootDirectory extends AbstractContractRootDirectoryTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Seek extends AbstractContractSeekTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class SetTimes extends AbstractContractSetTimesTest {
    @Override protected AbstractFSContract createContract(Configuration c) { return new Contract(c); }
  }

  public static final class Base extends FileSystemContractBaseTest {
    @BeforeEach public void connect() throws IOException {
      fs = open();
      fs.mkdirs(fs.getWorkingDirectory());
    }

    @Override protected int getGlobalTimeout() { return 180_000; }
  }

  public static final class MainOperations extends FSMainOperationsBaseTest {
    public MainOperations() { super("/test/main"); }

    @Override protected FileSystem createFileSystem() throws IOException { return open(); }
  }

  private static final class Reporter implements TestExecutionListener {
    @Override public void executionFinished(TestIdentifier test, TestExecutionResult outcome) {
      if (test.isTest() && test.getSource().orElseThrow() instanceof MethodSource method) {
        String result = switch (outcome.getStatus()) {
          case SUCCESSFUL -> "passed";
          case ABORTED -> "skipped";
          case FAILED -> "failed " + outcome.getThrowable().orElseThrow().toString().replaceAll("\\s+", " ");
        };
        IO.println("RESULT " + method.getJavaClass().getSimpleName() + "." + method.getMethodName() + " " + result);
      }
    }
  }

  public static void main(String[] arguments) throws IOException {
    if (arguments[0].equals("hdfs")) {
      Configuration configuration = new Configuration();
      configuration.setLong("dfs.namenode.fs-limits.min-block-size", 1);
      configuration.setInt("dfs.replication", 1); // it has one DataNode
      MiniDFSCluster cluster = new MiniDFSCluster.Builder(configuration).build();
      uri = URI.create("webhdfs://127.0.0.1:" + cluster.getNameNode().getHttpAddress().getPort());
    } else {
      uri = URI.create(arguments[0]);
    }
    List<String> names = Arrays.asList(arguments).subList(1, arguments.length);
    for (Class<?> suite : Contracts.class.getClasses()) {
      if (names.isEmpty() || names.contains(suite.getSimpleName())) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(suite));
        LauncherFactory.create().execute(request.build(), new Reporter());
      }
    }
    System.exit(0);
  }
}
